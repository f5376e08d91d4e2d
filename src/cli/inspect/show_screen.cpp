#include "cli/inspect/show_screen.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "base/plural.hpp"
#include "base/quoted_text.hpp"
#include "base/server_message.hpp"
#include "cli/jobs/verdict_text.hpp"
#include "cli/text/last_run_text.hpp"
#include "cli/text/shown_text.hpp"
#include "os/duration_text.hpp"
#include "os/wall_time.hpp"
#include "protocol/record/migration.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kShowWaitersMax = 10;

// An empty label continues the field above.
std::string show_field(const std::string& label, std::string_view text) {
  return fmt::format("{:>14} {}\n", label.empty() ? "" : label + ':', shown_text(text));
}

// Returns a text such as "2026-12-20 22:15:03 CET (5 min ago)".
std::string moment_and_distance(WallTime moment, WallTime now) {
  using std::chrono::floor;
  const WallTime distance = std::chrono::abs(now - moment);
  const std::string length =
      distance >= std::chrono::days(2) ? plural(floor<std::chrono::days>(distance).count(), "day")
      : distance >= std::chrono::minutes(1) ? duration_text(floor<std::chrono::minutes>(distance))
                                            : duration_text(floor<std::chrono::seconds>(distance));
  return shown_moment(moment) + (moment > now ? " (in " + length + ")" : " (" + length + " ago)");
}

std::string lock_state_words(const LockStatus& lock) {
  std::vector<std::string_view> words;
  if (lock.is_held()) {
    words.emplace_back(std::ranges::all_of(lock.holders, &HolderStatus::lapsed) ? "lapsed"
                                                                                : "held");
  }
  if (lock.is_reserved()) {
    words.emplace_back("reserved");
  }
  if (!lock.closed.empty()) {
    words.emplace_back(is_frozen(lock.closed) ? "frozen" : "closed");
  }
  return words.empty() ? "free" : fmt::format("{}", fmt::join(words, ", "));
}

// Plain SSH servers keep no history, so they know only when a scheduled run started.
std::optional<WallTime> start_of_holder(const HolderStatus& holder, const LockReport& report) {
  const auto hold = std::ranges::find(report.history, holder.token, &HoldStatus::token);
  if (hold != report.history.end() && hold->from) {
    return hold->from;
  }
  const auto run = report.facts().runs.find(holder.token);
  return run == report.facts().runs.end() ? std::nullopt : run->second.start;
}

std::string show_holder_fields(const HolderStatus& holder, const LockReport& report) {
  std::string text = show_field("Holder", holder.who + sharing_remark(holder.sharing));
  if (holder.lapsed) {
    text += show_field("", holder.lapse());
    if (holder.is_presumed_dead) {
      text += show_field("", "if it is still running, check the clocks of the hosts");
    }
  } else if (has_stored_outcome(holder, report.status())) {
    text += show_field("", "its command has ended, and --min-hold keeps the lock");
  }
  if (const auto silence = holder.silent_for; silence && !holder.lapsed) {
    text += show_field("Heartbeat",
                       silence_text(holder) + " ago" +
                           (silence > holder.timeout ? ", which exceeds the timeout" : ""));
  }
  if (const auto start = start_of_holder(holder, report)) {
    text += show_field("Since", moment_and_distance(*start, report.at));
  }
  std::string lease =
      fmt::format("token {}, timeout {}", holder.token, duration_text(holder.timeout));
  if (holder.stop_timeout.count() > 0) {
    lease += ", stop timeout " + duration_text(holder.stop_timeout);
  }
  return text + show_field("Lease", lease);
}

std::string show_use_fields(const LockReport& report) {
  const LockStatus& lock = report.status();
  std::string text;
  for (const HolderStatus& holder : lock.holders) {
    text += show_holder_fields(holder, report);
  }
  if (const auto& own = report.own; own && (own->token != 0 || own->unconfirmed)) {
    text +=
        show_field("You", own->token == 0 ? own->owner + " has a release that is not confirmed yet"
                                          : fmt::format("{} has token {}, with {} left", own->owner,
                                                        own->token, shown_time(own->left)));
  }
  for (const LockReservation& reservation : lock.reservations) {
    text += show_field("Reservation", reservation_text(reservation));
  }
  if (!lock.closed.empty()) {
    text += show_field(is_frozen(lock.closed) ? "Frozen" : "Closed", lock.closed);
  }
  const std::size_t listed = std::min(lock.waiters.size(), kShowWaitersMax);
  for (std::size_t at = 0; at < listed; ++at) {
    const WaiterStatus& waiter = lock.waiters[at];
    text += show_field(at == 0 ? "Waiting" : "", waiter.who + sharing_remark(waiter.sharing));
  }
  if (listed < lock.waiter_count()) {
    text += show_field("", fmt::format("and {} more", lock.waiter_count() - listed));
  }
  return lock.value ? text + show_field("Value", quoted_text(*lock.value)) : text;
}

std::string show_past_fields(const LockStatus& lock, const EndedRun& ended, WallTime now) {
  std::string text;
  if (ended.is_lost()) {
    text += show_field("Last run", fmt::format("{} ({})", run_word(ended.result), ended.who));
  } else if (lock.last_run) {
    const JobOutcome& outcome = lock.last_run->outcome;
    text += show_field("Last run", fmt::format("{}{} on {} after {}", outcome_result(outcome),
                                               exit_status_hint(outcome), outcome.host,
                                               duration_text(outcome.duration)));
    text += show_field(
        "", "ended " + moment_and_distance(unix_time_of(outcome.started + outcome.duration), now));
  } else if (lock.last) {
    text += show_field("Last holder", lock.last->who);
  }
  if (lock.last_run && ended.result != RunResult::succeeded) {
    const auto& success = lock.last_run->last_success;
    text += show_field("Last success",
                       success ? moment_and_distance(unix_time_of(*success), now) : "never");
  }
  return text;
}

std::string show_schedule_fields(const LockReport& report) {
  const JobState& job = report.jobs.of(report.status());
  std::string text;
  if (const auto& schedule = report.facts().schedule) {
    const auto& grace = schedule->grace;
    text += show_field("Schedule",
                       schedule->text() + (grace ? ", grace period " + duration_text(*grace) : ""));
  }
  if (job.due) {
    if (job.is_late() && report.doubt.empty()) {
      text += show_field("Late", schedule_summary(report.status(), *job.due, report.at));
    }
    // A run that started slightly early has already settled the coming due time.
    const DueTime next =
        std::max(job.due->first_open, job.due->schedule.next_after(whole_seconds(report.at)));
    text += show_field("Next run", moment_and_distance(next.time_since_epoch(), report.at));
  }
  if (job.snooze) {
    text += show_field("Alerts", snooze_summary(*job.snooze));
  }
  return job.problem.empty() ? text : text + show_field("Problem", job.problem);
}

// Heartbeats and waiters are left out, because they often differ for a moment.
std::string server_copy_summary(const LockStatus& lock) {
  std::string text = fmt::format("{}, last token {}", lock_state_words(lock), lock.last_token);
  for (const HolderStatus& holder : lock.holders) {
    text += "; holder " + holder.who;
  }
  for (const LockReservation& reservation : lock.reservations) {
    text += "; reserved as " + reservation.key;
  }
  text += lock.value ? "; value " + quoted_text(*lock.value) : "";
  return lock.closed.empty() ? text : text + "; " + lock.closed;
}

std::string show_server_fields(const LockReport& report) {
  std::string text;
  for (std::size_t at = 0; at < report.copies.size(); ++at) {
    const std::string& name = report.servers.servers[at].name;
    const LockOnServer& copy = report.copies[at];
    if (copy.lock && server_copy_summary(*copy.lock) != server_copy_summary(report.status())) {
      text += show_field("Server", name + " disagrees: " + server_copy_summary(*copy.lock));
    } else if (!copy.lock) {
      text += show_field("Server",
                         name + ": " + shown_message(without_server_name(copy.trouble, name)));
    }
  }
  for (const SiteProblem& problem : report.package_problems) {
    text += show_field("Problem", shown_message(problem.text));
  }
  for (const std::string& problem : report.servers.problems) {
    text += show_field("Problem", shown_message(problem));
  }
  return text;
}

}  // namespace

std::string show_screen(const LockReport& report) {
  const LockStatus& lock = report.status();
  const std::string fields = show_use_fields(report) +
                             show_past_fields(lock, report.jobs.ended_run(lock), report.at) +
                             show_schedule_fields(report);
  std::string state = lock_state_words(lock);
  if (!report.doubt.empty()) {
    state = fields.empty() ? "unknown" : "unknown (the details below may be out of date)";
  } else if (fields.empty() && lock.last_token == 0) {
    state += " (no use of this name is recorded)";
  }
  return lock.name + ": " + state + '\n' + fields + show_server_fields(report);
}

}  // namespace dexlock
