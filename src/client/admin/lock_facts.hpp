// Interprets a lock's status for the reports, such as how its latest run has ended.
//
// Threads: plain values and pure functions.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "dexlock/inspection.hpp"
#include "protocol/record/job_schedule.hpp"

namespace dexlock {

// A lock that is not a job has no entry.
using JobFactsByName = std::map<std::string, JobFacts>;

// The result is `none` while a run continues, and after a release that stored no outcome. A holder
// has crashed if it stopped renewing its lease, even if it was only cut off from the servers.
enum class RunResult { none, succeeded, failed, crashed, broken };

struct EndedRun {
  RunResult result = RunResult::none;
  std::uint64_t token = 0;
  std::string who{};  // This is set for a run that was lost. It may contain any bytes.

  [[nodiscard]] bool is_lost() const {
    return result == RunResult::crashed || result == RunResult::broken;
  }
};

// Returns the latest run that has ended. A newer run may already hold the lock. If the job's
// command is known, other commands under its lock do not count.
[[nodiscard]] EndedRun latest_ended_run(const LockStatus& lock, const JobFacts& facts);

[[nodiscard]] RunResult result_of_outcome(const JobOutcome& outcome);
[[nodiscard]] RunResult result_of_logged_run(const LoggedRun& run);
// Converts LastHolderStatus::how and HoldStatus::how.
[[nodiscard]] RunResult result_of_departure(const std::string& how);
// Returns the result of one entry in the history of `lock`.
[[nodiscard]] RunResult result_of_hold(const HoldStatus& hold, const LockStatus& lock);

// Returns the newest holder that is not known to have crashed, or null if there is none.
[[nodiscard]] const HolderStatus* unexpired_holder(const LockStatus& lock);

// Returns true if the holder's command has ended, and only --min-hold keeps the lock.
// unexpired_holder() ignores such a holder.
[[nodiscard]] bool has_stored_outcome(const HolderStatus& holder, const LockStatus& lock);

// Returns true if a majority has returned the lock. A server can vote and still fail to return it,
// if the lock is damaged or access is denied.
[[nodiscard]] bool is_confirmed(const OneLockStatus& reading);

}  // namespace dexlock
