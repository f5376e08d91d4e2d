// Checks whether the lock servers would let a package start, and how long a failover of the
// database would keep it down.
//
// Threads: any. check_store() reads the configuration, and does not connect to any server.
#pragma once

#include "cli/inspect/site_reading.hpp"
#include "failover/package_check.hpp"

namespace dexlock {

// `survey` comes from survey_store().
[[nodiscard]] PackageFindings check_store(const PackageSettings& settings,
                                          const SiteReading& survey);

}  // namespace dexlock
