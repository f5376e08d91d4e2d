// Checks scheduled jobs and failover packages for `check NAME` and `check --all`.
//
// Threads: pure functions. The reading must have a majority.
#pragma once

#include <string>

#include "cli/inspect/job_check.hpp"

namespace dexlock {

[[nodiscard]] JobCheck check_scheduled_job(const SiteReading& site, const std::string& name);
// A package that is down is only a warning. A store without any lock is unknown.
[[nodiscard]] JobCheck check_scheduled_jobs(const SiteReading& site);

// Returns true if the job would be late without its holder.
[[nodiscard]] bool depends_on_holder(const SiteReading& site, const LockStatus& lock);

}  // namespace dexlock
