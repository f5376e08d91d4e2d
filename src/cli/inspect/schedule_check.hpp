// Checks scheduled jobs and failover packages for `check NAME` and `check --all`.
//
// Threads: pure functions. The reading must have a majority.
#pragma once

#include <string>

#include "cli/inspect/job_check.hpp"

namespace dexlock {

[[nodiscard]] JobCheck check_scheduled_job(const SiteReading& site, const std::string& name);
// A package that is down is only a warning, so a site without jobs is unknown without `warns`.
[[nodiscard]] JobCheck check_scheduled_jobs(const SiteReading& site, bool warns);

// Returns true if the job would be late without its holder.
[[nodiscard]] bool depends_on_holder(const SiteReading& site, const LockStatus& lock);

}  // namespace dexlock
