// Checks whether the lock servers would let a package start, and how long a failover of the
// database would keep it down.
//
// Threads: any. check_store() reads the configuration, and does not connect to any server.
#pragma once

#include <optional>

#include "client/admin/job_inspector.hpp"
#include "dexlock/inspection.hpp"
#include "failover/package_check.hpp"

namespace dexlock {

struct StoreSurvey {
  LocksStatus packages;                  // This has the locks of all packages.
  std::optional<ServersStatus> probe{};  // A ping and a test write need a majority.
  StoreFacts facts{};
};

// `survey` is null if the servers could not be contacted at all.
[[nodiscard]] PackageFindings check_store(const PackageSettings& settings,
                                          const StoreSurvey* survey);

}  // namespace dexlock
