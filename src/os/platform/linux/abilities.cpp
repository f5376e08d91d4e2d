#include "os/platform/abilities.hpp"

#include <sys/prctl.h>

#include "os/platform/processes.hpp"

namespace dexlock {

Abilities abilities() {
  return {.adopts_orphans = true,
          .adopts_older_orphans = true,
          .kills_with_parent = true,
          .passes_processes = true,
          .reports_lost_writes = true,
          .supports_watchdog = true,
          .supports_failover = true};
}

bool adopt_orphans() { return ::prctl(PR_SET_CHILD_SUBREAPER, 1) == 0; }

bool set_killed_with_parent(bool killed) {
  return ::prctl(PR_SET_PDEATHSIG, killed ? SIGKILL : 0) == 0;
}

}  // namespace dexlock
