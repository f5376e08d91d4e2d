#include "cli/inspect/job_check.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/message_lines.hpp"
#include "cli/jobs/verdict_text.hpp"
#include "cli/text/last_run_json.hpp"
#include "cli/text/last_run_text.hpp"
#include "cli/text/shown_text.hpp"
#include "cli/text/status_json.hpp"
#include "os/duration_text.hpp"
#include "os/wall_time.hpp"

namespace dexlock {
namespace {

using std::chrono::milliseconds;

// The job's host may have a clock that is this far ahead of ours.
constexpr std::chrono::minutes kClockSkewMax{5};

std::string rounded_age(milliseconds age) {
  return duration_text(age < std::chrono::hours(1) ? std::chrono::floor<std::chrono::seconds>(age)
                                                   : std::chrono::floor<std::chrono::minutes>(age));
}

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

JobReason holder_reason(const HolderStatus& holder) {
  const std::string subject = fmt::format("the run with token {} ({})", holder.token, holder.who);
  if (holder.has_renewed) {
    return {"running", subject + " is still running", "held by " + holder.who};
  }
  const std::string silence = holder.silent_for > holder.timeout
                                  ? ", whose last heartbeat was " + silence_text(holder) + " ago,"
                                  : "";
  return {
      "held",
      fmt::format("{}{} holds the lock, and counts as still running until this host has seen no "
                  "heartbeat for {}",
                  subject, silence, duration_text(holder.timeout + holder.stop_timeout)),
      "held by " + holder.who};
}

std::string message_with_reasons(const JobCheck& check) {
  std::string message = check.message;
  for (const JobReason& reason : check.reasons) {
    message += reason.text.empty() ? "" : "; " + reason.text;
  }
  for (const std::string& warning : check.warnings) {
    message += "; " + warning;
  }
  return message;
}

milliseconds::rep due_time_ms(DueTime time) {
  return milliseconds(time.time_since_epoch()).count();
}

std::string verdict_json(const DueVerdict& verdict) {
  const bool has_own_run = verdict.run && verdict.verdict != RunVerdict::skipped;
  const KnownRun run = has_own_run ? *verdict.run : KnownRun();
  return JsonObject()
      .add("due_ms", due_time_ms(verdict.due))
      .add("verdict", verdict_word(verdict.verdict))
      .add("missed", verdict.is_missed)
      .add("by_hand", run.is_by_hand)
      .add_if("host", run.host)
      .add("exit_status",
           run.result == RunResult::failed ? std::optional(run.exit_status) : std::nullopt)
      .text();
}

std::string schedule_json(const DueState& state) {
  std::vector<std::string> verdicts(state.verdicts.size());
  std::ranges::transform(state.verdicts, verdicts.rbegin(), verdict_json);
  const StoredSchedule stored = state.schedule.stored({});
  return JsonObject()
      .add("expression", stored.expression)
      .add("zone", stored.zone)
      .add("due_ms", due_time_ms(state.due))
      .add("deadline_ms", due_time_ms(state.deadline))
      .add("grace_ms", state.grace.transform([](milliseconds time) { return time.count(); }))
      .add_json("verdicts", json_array(verdicts))
      .text();
}

}  // namespace

std::vector<JobReason> job_reasons(const LockStatus& lock, const JobFacts& facts) {
  std::vector<JobReason> reasons;
  if (auto ended = ended_run_reason(lock, latest_ended_run(lock, facts))) {
    reasons.push_back(std::move(*ended));
  }
  if (const HolderStatus* holder = unexpired_holder(lock)) {
    reasons.push_back(holder_reason(*holder));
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

JobCheck with_warning_status(JobCheck check) {
  for (JobCheck& job : check.jobs) {
    job = with_warning_status(std::move(job));
  }
  if (check.status == ExitStatus::ok && !check.warnings.empty()) {
    check.status = kCheckWarning;
  }
  return check;
}

JobCheck check_job(const std::string& name, const std::optional<LastJob>& job, milliseconds within,
                   milliseconds now) {
  JobCheck check{.status = ExitStatus::overdue, .name = name, .within = within, .last_run = job};
  if (!job || !job->last_success) {
    check.message = "no successful run is recorded";
    return check;
  }
  const milliseconds success = unix_time_of(*job->last_success);
  if (success > now + kClockSkewMax) {
    check.status = ExitStatus::unknown;
    check.message = fmt::format(
        "the last success is dated {}, which is in the future; check the clocks of this host and "
        "of the host that ran the job",
        shown_moment(success));
    return check;
  }
  const milliseconds age = std::max(now - success, milliseconds(0));
  check.status = age <= within ? ExitStatus::ok : ExitStatus::overdue;
  check.age = age;
  check.message =
      fmt::format("last succeeded {} ago (limit: {})", rounded_age(age), duration_text(within));
  return check;
}

std::string job_check_line(const JobCheck& check) {
  std::string line = check.status == ExitStatus::ok        ? "OK - "
                     : check.status == kCheckWarning       ? "WARNING - "
                     : check.status == ExitStatus::overdue ? "CRITICAL - "
                                                           : "UNKNOWN - ";
  line +=
      shown_message((check.name.empty() ? "" : check.name + ": ") + message_with_reasons(check));
  // Monitoring systems read everything after the first bar as performance data.
  std::ranges::replace(line, '|', '?');
  const auto seconds = [](milliseconds time) { return time / std::chrono::seconds(1); };
  if (check.status == ExitStatus::unknown || !check.within) {
    return line;
  }
  line += fmt::format(" | age={};;{};0", check.age ? fmt::format("{}s", seconds(*check.age)) : "U",
                      seconds(*check.within));
  if (check.last_run) {
    const JobOutcome& outcome = check.last_run->outcome;
    line +=
        fmt::format(" duration={:.3f}s;;;0 exit_status={}",
                    std::chrono::duration<double>(outcome.duration).count(), outcome.exit_status);
  }
  return line;
}

std::string job_check_json(const JobCheck& check) {
  const auto count = [](milliseconds time) { return time.count(); };
  std::vector<std::string> words;
  words.reserve(check.reasons.size());
  for (const JobReason& reason : check.reasons) {
    words.push_back(reason.word);
  }
  JsonObject object = json_answer();
  object.add_if("name", check.name)
      .add("state", check.status == ExitStatus::ok        ? "ok"
                    : check.status == kCheckWarning       ? "warning"
                    : check.status == ExitStatus::overdue ? "overdue"
                                                          : "unknown")
      .add("message", shown_message(message_with_reasons(check), "; ", true))
      .add_json("reasons", json_strings(words))
      .add("within_ms", check.within.transform(count))
      .add("age_ms", check.age.transform(count))
      .add_json("last_run", last_run_json(check.last_run))
      .add_json("problems", site_problems_json(check.problems));
  if (check.snooze) {
    object.add_json("snooze", json_of(*check.snooze));
  }
  if (check.due) {
    object.add_json("schedule", schedule_json(*check.due));
  }
  if (!check.jobs.empty()) {
    std::vector<std::string> jobs(check.jobs.size());
    std::ranges::transform(check.jobs, jobs.begin(), job_check_json);
    object.add_json("jobs", json_array(jobs));
  }
  return object.text();
}

}  // namespace dexlock
