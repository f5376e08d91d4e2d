// Puts the results of runs and the verdicts of a scheduled job into words.
//
// Threads: pure functions. A text can contain a host name, which may have any bytes.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "cli/jobs/due_verdicts.hpp"

namespace dexlock {

// Returns succeeded, failed, crashed or broken. All text for people uses these words.
[[nodiscard]] std::string_view run_word(RunResult result);
// This also returns interrupted, for a run that exited with 0 and did not succeed.
[[nodiscard]] std::string_view run_word(const JobOutcome& outcome);

// Returns a remark to print after the exit status, or an empty string.
[[nodiscard]] std::string exit_status_hint(const JobOutcome& outcome);

// Returns the word for JSON and metrics, such as not_started.
[[nodiscard]] std::string_view verdict_word(RunVerdict verdict);

// Returns a text such as "failed on web2 with exit status 7".
[[nodiscard]] std::string verdict_text(const DueVerdict& verdict);

// Returns a text such as "due Tue 03:07 CET, not started; last succeeded Mon 03:19 CET".
[[nodiscard]] std::string schedule_summary(const LockStatus& lock, const DueState& state,
                                           WallTime now);

// Returns the problems that do not make the job late: recent misses, and an overlong run.
[[nodiscard]] std::vector<std::string> verdict_warnings(const DueState& state, WallTime now);

// Explains a run that was recorded as done before its due time, and how to repeat it.
[[nodiscard]] std::string early_success_text(const std::string& lock, const DueState& state,
                                             const KnownRun& run, WallTime now);

}  // namespace dexlock
