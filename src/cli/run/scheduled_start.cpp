#include "cli/run/scheduled_start.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "cli/jobs/job_state.hpp"
#include "cli/jobs/schedule_warnings.hpp"
#include "cli/jobs/verdict_text.hpp"
#include "cli/run/holding.hpp"
#include "cli/text/complain.hpp"
#include "client/api/server_condition.hpp"
#include "os/duration_text.hpp"
#include "os/platform/clock.hpp"
#include "os/wall_time.hpp"

namespace dexlock {
namespace {

// After this time, the request for the lock begins, because it explains and waits out an outage.
constexpr std::chrono::seconds kScheduleHeadStart{2};
// The servers have just answered the request for the lock when this time begins.
constexpr std::chrono::seconds kScheduleLimit{30};
constexpr std::chrono::milliseconds kScheduleSignalPoll{100};

void report_changes(const std::string& name, const StoredSchedule& before,
                    const SchedulePlan& plan) {
  const StoredSchedule& wanted = plan.stored;
  if (plan.has_changed_times) {
    complain_at_once("the schedule of lock " + name + " changed from '" + before.text() + "' to '" +
                     wanted.text() + "'");
  } else if (before.grace && before.grace != wanted.grace) {
    complain_at_once(fmt::format(
        "warning: the grace period of lock {} changed from {} to {}; give every start of this job "
        "the same --grace",
        name, duration_text(*before.grace),
        wanted.grace ? duration_text(*wanted.grace) : "the default"));
  }
}

bool has_error_code(const Acquired& acquired, Errc code) {
  return !acquired.lease && acquired.lease.error().code == code;
}

void release_unused_lock(Acquired& acquired) {
  if (acquired.lease) {
    static_cast<void>((*acquired.lease)->release(limit_for_servers(kReleaseLimit)));
  }
}

}  // namespace

ScheduledStart::ScheduledStart(RunOptions& options, const CaughtSignals& signals)
    : options_(options), signals_(signals), given_wait_(options.lease.wait) {
  if (!options.scheduled) {
    return;
  }
  const ScheduledRun& run = *options.scheduled;
  if (const auto warning = backward_range_warning(run.schedule)) {
    complain_at_once(*warning);
  }
  request_ = schedule_request(options.lease.name, run.schedule, run.started, options.command);
  request_->grace = run.grace;
  const auto result = std::make_shared<std::promise<Result<ScheduleOutcome>>>();
  stored_ = result->get_future();
  async_store_schedule(
      options.lease.name,
      [request = *request_](const Record& record) { return planned_schedule(request, record); },
      stop_.get_token(),
      [result](Result<ScheduleOutcome> outcome) { result->set_value(std::move(outcome)); });
}

std::optional<Acquired> ScheduledStart::acquire() {
  if (!options_.scheduled) {
    return wait_for_lock(options_, signals_);
  }
  const std::string key = options_.job.once;
  if (const auto signal = wait_for_plan(kScheduleHeadStart)) {
    return Acquired{.lease = fail(Errc::no_quorum, "interrupted"), .signal = signal};
  }
  if (plan_ && !*plan_) {
    return Acquired{.lease = std::unexpected(plan_->error()), .signal = {}};
  }
  if (options_.job.once != key) {
    return std::nullopt;
  }
  Acquired acquired = wait_until_next_is_due();
  if (!acquired.signal && !has_error_code(acquired, Errc::no_quorum)) {
    const bool needs_plan = acquired.lease || has_error_code(acquired, Errc::done_already);
    acquired.signal = wait_for_plan(limit_for_servers(needs_plan ? kScheduleLimit : kReleaseLimit));
  }
  if (acquired.signal) {
    return acquired;
  }
  if (options_.job.once != key) {
    release_unused_lock(acquired);
    return std::nullopt;
  }
  return judged(std::move(acquired));
}

std::optional<int> ScheduledStart::wait_for_plan(std::chrono::milliseconds limit) {
  const auto end = boot_time() + limit;
  while (stored_.valid() && boot_time() < end) {
    if (stored_.wait_for(kScheduleSignalPoll) == std::future_status::ready) {
      adopt(stored_.get());
    } else if (const auto signal = signals_.next(); signal && ends_the_wait(*signal)) {
      return signal;
    }
  }
  return std::nullopt;
}

void ScheduledStart::adopt(const Result<ScheduleOutcome>& outcome) {
  if (!outcome) {
    read_error_ = outcome.error();
    return;
  }
  facts_ = job_facts(outcome->before);
  const Result<SchedulePlan>& plan = plan_.emplace(plan_schedule(*request_, outcome->before));
  if (!plan) {
    return;
  }
  options_.scheduled->schedule = plan->schedule;
  options_.scheduled->times = plan->times;
  options_.job.once = due_key(plan->times.due);
  if (outcome->not_stored) {
    complain_at_once("warning: the schedule of lock " + options_.lease.name +
                     " was not stored, so dex-lock check may not report missed runs: " +
                     outcome->not_stored->text);
  } else if (facts_.schedule) {
    report_changes(options_.lease.name, *facts_.schedule, *plan);
  }
}

// Without --wait or --try, a scheduled run waits until the next one is due.
Acquired ScheduledStart::wait_until_next_is_due() {
  using std::chrono::milliseconds;
  if (given_wait_ || options_.lease.try_once) {
    return wait_for_lock(options_, signals_);
  }
  const auto next_due = options_.scheduled->on_boot_clock(options_.scheduled->times.next);
  options_.lease.wait =
      std::max(std::chrono::ceil<milliseconds>(next_due - boot_time()), milliseconds(1));
  Acquired acquired = wait_for_lock(options_, signals_);
  if (!acquired.lease && !has_error_code(acquired, Errc::done_already) &&
      !has_error_code(acquired, Errc::bad_config) &&
      boot_time() + std::chrono::seconds(1) >= next_due) {
    acquired.lease.error().text.insert(
        0, "gave up the run for " + options_.job.once + ", because the next run is due: ");
    // Cron would mail this from every host. The monitor reports a run that takes too long.
    acquired.is_expected =
        acquired.was_behind_holder && !options_.verbose && ::isatty(STDERR_FILENO) != 1;
  }
  return acquired;
}

// A start may run or be skipped only after it has been compared with the stored schedule.
Acquired ScheduledStart::judged(Acquired acquired) const {
  const auto refused = [&](Error error) {
    release_unused_lock(acquired);
    return Acquired{.lease = std::unexpected(std::move(error)), .signal = {}};
  };
  if (plan_ && !*plan_) {
    return refused(plan_->error());
  }
  if (!acquired.lease && !has_error_code(acquired, Errc::done_already)) {
    return acquired;
  }
  const std::string& name = options_.lease.name;
  if (!plan_) {
    const Error cause =
        read_error_.value_or(Error{Errc::no_quorum, "the lock servers did not answer in time"});
    return refused({cause.code, "the command was not started, because the schedule of lock " +
                                    name + " is not confirmed: " + cause.text});
  }
  const SchedulePlan& plan = **plan_;
  if (plan.wrong_time.empty()) {
    return acquired;
  }
  const std::string due = plan.schedule.moment_text(plan.times.due, whole_seconds(request_->now));
  if (!acquired.lease) {
    return refused({Errc::bad_config,
                    fmt::format("the command was not started, because {} is not due, and its run "
                                "due {} has already succeeded: {}",
                                name, due, plan.wrong_time)});
  }
  complain_at_once(
      fmt::format("this start makes up for the run of {} due {}: {}", name, due, plan.wrong_time));
  return acquired;
}

std::optional<std::string> ScheduledStart::skip_message(const std::string& done) const {
  const bool is_watched = options_.verbose || ::isatty(STDERR_FILENO) == 1;
  if (!options_.scheduled || (options_.quiet && !is_watched)) {
    return std::nullopt;
  }
  if (auto message = wrong_clock_message()) {
    return message;
  }
  const ScheduledRun& run = *options_.scheduled;
  const DueTime started = whole_seconds(run.started);
  const auto delay = started - run.times.due;
  const bool is_late = delay > kPunctualStartMax && (!run.grace || delay > *run.grace);
  if (!is_late && !is_watched) {
    return std::nullopt;
  }
  const std::string& zone = run.schedule.zone().name();
  return fmt::format(
      "skipped {}, because its run due {}{} has already succeeded; to run it again, first call "
      "dex-lock once {} {} --reset{}{}",
      options_.lease.name, run.schedule.moment_text(run.times.due, started),
      zone == "UTC" ? "" : " (" + zone + ')', options_.lease.name, options_.job.once,
      is_late ? "; if a scheduler made this start, give --schedule its times and zone" : "",
      is_watched ? " | " + done : "");
}

std::optional<std::string> ScheduledStart::wrong_clock_message() const {
  const std::string& name = options_.lease.name;
  const WallTime now = wall_time();
  const JobState job = job_state({.name = name}, facts_, now);
  const DueVerdict* own = job.due ? job.due->verdict_for(options_.scheduled->times.due) : nullptr;
  if (own != nullptr && own->run && own->run->is_premature) {
    return "skipped " + name + ", because " + early_success_text(name, *job.due, *own->run, now);
  }
  if (job.due && job.due->future_success) {
    return "skipped " + name + ", which is already done; by this host's clock, " + job.problem;
  }
  return std::nullopt;
}

}  // namespace dexlock
