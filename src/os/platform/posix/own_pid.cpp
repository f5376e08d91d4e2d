#include "os/platform/own_pid.hpp"

#include <unistd.h>

namespace dexlock {

pid_t own_pid() { return ::getpid(); }

}  // namespace dexlock
