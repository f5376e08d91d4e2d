#include "cli/inspect/job_reasons.hpp"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "base/message_lines.hpp"
#include "cli/text/last_run_text.hpp"
#include "cli/text/shown_text.hpp"
#include "os/duration_text.hpp"
#include "os/wall_time.hpp"
#include "protocol/record/migration.hpp"

namespace dexlock {
namespace {

std::optional<JobReason> ended_run_reason(const LockStatus& lock, const EndedRun& run) {
  const std::string subject = fmt::format("the run with token {} ({})", run.token, run.who);
  if (run.result == RunResult::crashed) {
    return JobReason{"crashed", subject + " crashed or lost contact with the lock servers"};
  }
  if (run.result == RunResult::broken) {
    return JobReason{"broken", subject + " was lost, because the lock was broken"};
  }
  if (run.result == RunResult::failed && lock.last_run) {
    const JobOutcome& outcome = lock.last_run->outcome;
    return JobReason{"failed",
                     fmt::format("the run that started at {} on {} {}",
                                 shown_moment(unix_time_of(outcome.started)), outcome.host,
                                 outcome_result(outcome) + exit_status_hint(outcome))};
  }
  return std::nullopt;
}

JobReason holder_reason(const HolderStatus& holder, const LockFacts& facts) {
  const std::string subject = fmt::format("the run with token {} ({})", holder.token, holder.who);
  const HolderLife life = facts.life_of(holder);
  if (life.has_renewed) {
    return {"running", subject + " is still running", "held by " + holder.who};
  }
  const std::string silence =
      life.silence > holder.timeout
          ? ", whose last heartbeat was " + silence_text(holder, facts) + " ago,"
          : "";
  return {
      "held",
      fmt::format("{}{} holds the lock, and counts as still running until this host has seen no "
                  "heartbeat for {}",
                  subject, silence, duration_text(holder.timeout + holder.stop_timeout)),
      "held by " + holder.who};
}

}  // namespace

std::vector<JobReason> job_reasons(const LockStatus& lock, const LockFacts& facts) {
  std::vector<JobReason> reasons;
  if (auto ended = ended_run_reason(lock, latest_ended_run(lock, facts))) {
    reasons.push_back(std::move(*ended));
  }
  if (const HolderStatus* holder = unexpired_holder(lock)) {
    reasons.push_back(holder_reason(*holder, facts));
  }
  if (!lock.closed.empty()) {
    const bool frozen = is_frozen(lock.closed);
    reasons.push_back({.word = frozen ? "frozen" : "moving",
                       .text = "the lock is " + unbroken(explained_gate(lock.closed)),
                       .brief = frozen ? "frozen" : ""});
  }
  if (lock.is_reserved()) {
    const std::string how = lock.reservations.size() == 1
                                ? reservation_text(lock.reservations.front())
                                : fmt::format("reserved under {} keys", lock.reservations.size());
    reasons.push_back(
        {.word = "reserved", .text = "the lock is " + unbroken(how), .brief = "reserved"});
  }
  return reasons;
}

}  // namespace dexlock
