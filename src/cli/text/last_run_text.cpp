#include "cli/text/last_run_text.hpp"

#include <fmt/format.h>

#include "base/plural.hpp"
#include "cli/jobs/verdict_text.hpp"
#include "cli/text/shown_text.hpp"
#include "os/moment_text.hpp"
#include "os/wall_time.hpp"

namespace dexlock {

std::string last_run_summary(const LockStatus& lock, const JobStates& jobs) {
  const EndedRun ended = jobs.ended_run(lock);
  if (ended.result == RunResult::none || !jobs.is_job(lock)) {
    return "";
  }
  const LastJob run = lock.last_run.value_or(LastJob());
  const JobOutcome& outcome = run.outcome;
  std::string text =
      ended.is_lost() ? std::string(run_word(ended.result))
                      : fmt::format("{} on {} at {}", outcome_result(outcome), outcome.host,
                                    moment_text(unix_time_of(outcome.started + outcome.duration)));
  if (ended.result != RunResult::succeeded) {
    text += "; last success: " +
            (run.last_success ? moment_text(unix_time_of(*run.last_success)) : "never");
  }
  return text;
}

std::string snooze_summary(const JobSnooze& snooze) {
  return "snoozed by " + snooze.who + " until " + moment_text(snooze.until);
}

std::string sharing_remark(const Sharing& sharing, const char* before, const char* after) {
  const std::string text =
      sharing.mode == Sharing::Mode::shared
          ? "shared"
          : fmt::format("{} of {}", sharing.permits, plural(sharing.of, "permit"));
  return sharing.mode == Sharing::Mode::exclusive ? "" : before + text + after;
}

std::string silence_text(const HolderStatus& holder) {
  const auto silence = holder.silent_for;
  // Only this machine's own clock is more precise than a second.
  return silence && *silence < std::chrono::seconds(1) && silence != holder.heartbeat_age
             ? "<1 s"
             : shown_time(silence);
}

}  // namespace dexlock
