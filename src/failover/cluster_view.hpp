// What the locks of packages tell about them.
//
// Threads: plain values.
#pragma once

#include <string>
#include <vector>

#include "dexlock/inspection.hpp"
#include "failover/rules/package_view.hpp"
#include "protocol/record/migration.hpp"

namespace dexlock {

// Of all packages that `sights` tells something about. Of one that was forgotten there are locks
// without a word. `server_problems` can say how much of the wait after a failover remains.
[[nodiscard]] PackageViews package_views(const std::vector<LockStatus>& sights,
                                         const std::vector<std::string>& server_problems = {});

struct LockObstacle {
  std::string text;           // This gives the cause and what to do.
  bool is_temporary = false;  // It ends without an operator.
};
// Returns the reasons why no host can acquire a package's lock, apart from an ordinary holder.
[[nodiscard]] std::vector<LockObstacle> lock_obstacles(
    const LockStatus& lock, const std::vector<std::string>& server_problems = {});

// Explains why these locks do not show whether the package is stopped or in maintenance. Returns an
// empty string if they do.
[[nodiscard]] std::string why_control_is_unknown(const std::vector<LockStatus>& locks,
                                                 const std::string& package);

}  // namespace dexlock
