// What `check-conf` finds of a package whose settings can be read: by asking its parts, and by what
// the supervisors of other hosts say.
//
// Threads: one, and no other reaper of children in the process meanwhile.
#pragma once

#include <string>
#include <vector>

#include "failover/cluster_view.hpp"
#include "failover/package_settings.hpp"

namespace dexlock {

struct PackageFindings {
  std::vector<std::string> problems;    // it would not do what is meant
  std::vector<std::string> notes;       // worth knowing
  std::vector<std::string> warnings{};  // These are doubts, which do not prevent a start.
};

// Explains why the package's 'together', 'apart' and 'after' settings can never be met. `views` is
// null if the other hosts are unknown.
[[nodiscard]] std::vector<std::string> unmet_dependencies(const PackageSettings& settings,
                                                          const PackageViews* views);

// `views`: what is known of packages on all hosts; null: nothing, so it may run here.
[[nodiscard]] PackageFindings check_package(const PackageSettings& settings,
                                            const PackageViews* views, const std::string& host);

}  // namespace dexlock
