// Describes the last run of a lock for the tables of `list`, `top` and the dashboard.
//
// Threads: pure functions. The results may contain any bytes.
#pragma once

#include <string>
#include <vector>

#include "cli/jobs/job_state.hpp"
#include "dexlock/inspection.hpp"

namespace dexlock {

// Returns true if the latest run failed, crashed, was interrupted or lost its lock.
[[nodiscard]] bool has_failed_run(const LockStatus& lock);

// Returns "failed with exit status 3 on HOST at TIME; last success: TIME", or a similar text. The
// text is empty if the lock has no stored outcome.
[[nodiscard]] std::string last_run_summary(const LockStatus& lock);

// Returns "snoozed by WHO until TIME".
[[nodiscard]] std::string snooze_summary(const JobSnooze& snooze);

// Returns the locks that have a stored outcome, starting with those whose latest run failed.
[[nodiscard]] std::vector<const LockStatus*> locks_with_runs(const std::vector<LockStatus>& locks);

}  // namespace dexlock
