// Decides how the runs under a lock ended. `history`, `check`, the metrics and the dashboard all
// use these functions, so they agree with each other on every kind of server.
//
// A holder has crashed if it stopped renewing its lease and never released the lock. A holder that
// was cut off from the servers looks the same.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "dexlock/inspection.hpp"

namespace dexlock {

// The result is `none` while a run continues, and after a release that stored no outcome.
enum class RunResult { none, succeeded, failed, crashed, broken };

struct EndedRun {
  RunResult result = RunResult::none;
  std::uint64_t token = 0;
  std::string who{};  // This is set for a run that crashed or was broken. It may contain any bytes.
};

// Returns the latest run that has ended. A newer run may already hold the lock.
[[nodiscard]] EndedRun latest_ended_run(const LockStatus& lock);

// Returns the result of one entry in the history of `lock`.
[[nodiscard]] RunResult result_of_hold(const HoldStatus& hold, const LockStatus& lock);

// Returns the newest holder that is not known to have crashed, or null if there is none.
[[nodiscard]] const HolderStatus* unexpired_holder(const LockStatus& lock);

// Returns true if the lock has a stored outcome, or if its first run seems to have crashed.
[[nodiscard]] bool is_job_lock(const LockStatus& lock);

// Returns succeeded, failed, crashed or broken. All text for people uses these words.
[[nodiscard]] std::string_view run_word(RunResult result);
// This also returns interrupted, for a run that exited with 0 and did not succeed.
[[nodiscard]] std::string_view run_word(const JobOutcome& outcome);

// Returns a remark to print after the exit status, or an empty string.
[[nodiscard]] std::string exit_status_hint(const JobOutcome& outcome);

// Returns true if the holder's command has ended, and only --min-hold keeps the lock.
// unexpired_holder() ignores such a holder.
[[nodiscard]] bool has_stored_outcome(const HolderStatus& holder, const LockStatus& lock);

}  // namespace dexlock
