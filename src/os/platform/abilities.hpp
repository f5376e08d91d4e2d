// What this system can do beyond POSIX. See docs/platforms.md.
//
// Threads: any.
#pragma once

#include <string>
#include <vector>

namespace dexlock {

struct Abilities {
  bool adopts_orphans = false;        // A process cannot leave the tree below a supervisor.
  bool adopts_older_orphans = false;  // That also holds for children that were started earlier.
  bool kills_with_parent = false;     // The kernel can kill a process when its parent exits.
  bool passes_processes = false;      // A descriptor can refer to a process, and can be passed on.
  bool reports_lost_writes = false;   // A failed write-back can be detected without a sync.
  bool supports_watchdog = false;
  bool supports_failover = false;
};

[[nodiscard]] Abilities abilities();

// Returns a sentence for each way in which a command can outlive its lock on this system.
[[nodiscard]] std::vector<std::string> limits_of_stopping();

}  // namespace dexlock
