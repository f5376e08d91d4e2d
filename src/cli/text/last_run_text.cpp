#include "cli/text/last_run_text.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "cli/jobs/job_state.hpp"
#include "os/moment_text.hpp"
#include "os/wall_time.hpp"

namespace dexlock {

bool has_failed_run(const LockStatus& lock) {
  return is_job_lock(lock) && latest_ended_run(lock).result != RunResult::succeeded;
}

std::string last_run_summary(const LockStatus& lock) {
  if (!lock.last_run) {
    return "";
  }
  const JobOutcome& outcome = lock.last_run->outcome;
  const RunResult result = latest_ended_run(lock).result;
  std::string text =
      result == RunResult::crashed || result == RunResult::broken
          ? std::string(run_word(result))
          : fmt::format("{} on {} at {}", outcome_result(outcome), outcome.host,
                        moment_text(unix_time_of(outcome.started + outcome.duration)));
  if (has_failed_run(lock)) {
    const auto& success = lock.last_run->last_success;
    text += "; last success: " + (success ? moment_text(unix_time_of(*success)) : "never");
  }
  return text;
}

std::string snooze_summary(const JobSnooze& snooze) {
  return "snoozed by " + snooze.who + " until " + moment_text(snooze.until);
}

std::vector<const LockStatus*> locks_with_runs(const std::vector<LockStatus>& locks) {
  std::vector<const LockStatus*> found;
  for (const LockStatus& lock : locks) {
    if (lock.last_run) {
      found.push_back(&lock);
    }
  }
  // The addresses keep the locks in the order of their names.
  std::ranges::sort(found, {},
                    [](const LockStatus* lock) { return std::pair(!has_failed_run(*lock), lock); });
  return found;
}

}  // namespace dexlock
