// Decides whether a job is overdue, and formats the result for monitoring systems.
//
// Threads: pure functions.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "cli/inspect/problems.hpp"
#include "dexlock/exit_status.hpp"
#include "dexlock/outcome.hpp"

namespace dexlock {

inline constexpr ExitStatus kCheckWarning = ExitStatus::not_held;

struct JobReason {
  std::string word;  // Scripts read these words, which docs/reference/json.md lists.
  std::string text;
  std::string brief{};  // `check --all` prints this, if it explains why the job cannot run.
};

struct JobCheck {
  ExitStatus status = ExitStatus::unknown;  // This is ok, kCheckWarning, overdue or unknown.
  std::string name{};
  std::string message{};
  std::optional<std::chrono::milliseconds> within{};
  std::optional<std::chrono::milliseconds> age{};  // This is the time since the last success.
  std::optional<LastJob> last_run{};
  std::vector<JobReason> reasons{};     // The output appends their texts to the message.
  std::optional<DueState> due{};        // This is set if the job was checked against its schedule.
  std::vector<JobCheck> jobs{};         // These are the results that `check --all` sums up.
  std::vector<std::string> warnings{};  // The output appends them to the message too.
  SiteProblems problems{};
  std::optional<JobSnooze> snooze{};
};

// Returns how the latest run ended, and what blocks the lock. The texts may contain any bytes.
[[nodiscard]] std::vector<JobReason> job_reasons(const LockStatus& lock, const JobFacts& facts);

// Applies --warnings, which turns an OK with warnings into a WARNING.
[[nodiscard]] JobCheck with_warning_status(JobCheck check);

// `now` is the time since 1970.
[[nodiscard]] JobCheck check_job(const std::string& name, const std::optional<LastJob>& job,
                                 std::chrono::milliseconds within, std::chrono::milliseconds now);

// Returns "STATE - NAME: MESSAGE | PERFORMANCE DATA".
[[nodiscard]] std::string job_check_line(const JobCheck& check);
[[nodiscard]] std::string job_check_json(const JobCheck& check);

}  // namespace dexlock
