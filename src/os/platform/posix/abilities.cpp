#include "os/platform/abilities.hpp"

#include "os/platform/processes.hpp"

namespace dexlock {

Abilities abilities() { return {}; }

bool adopt_orphans() { return true; }

bool set_killed_with_parent(bool /*killed*/) { return true; }

}  // namespace dexlock
