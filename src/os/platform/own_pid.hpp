// Detects a fork cheaply.
//
// Threads: any.
#pragma once

#include <sys/types.h>

namespace dexlock {

// Returns the same as getpid(). On Linux, only the first call of a process is a system call.
[[nodiscard]] pid_t own_pid();

}  // namespace dexlock
