#include "os/platform/control_groups.hpp"

namespace dexlock {

std::optional<OwnControlGroup> own_control_group() { return std::nullopt; }

std::string read_control_groups(pid_t /*pid*/) { return {}; }

}  // namespace dexlock
