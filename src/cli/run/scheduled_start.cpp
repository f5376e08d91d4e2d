#include "cli/run/scheduled_start.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdlib>
#include <memory>
#include <utility>

#include "cli/jobs/job_state.hpp"
#include "cli/jobs/schedule_warnings.hpp"
#include "cli/jobs/verdict_text.hpp"
#include "cli/run/holding.hpp"
#include "cli/text/complain.hpp"
#include "client/api/server_condition.hpp"
#include "os/duration_text.hpp"
#include "os/wall_time.hpp"

namespace dexlock {
namespace {

ScheduleUpdate update_for_run(const ScheduledRun& run, std::span<const std::string> command) {
  ScheduleUpdate update{.schedule = run.schedule.stored(run.times.due),
                        .since_if_replaced = run.times.change_applies,
                        .is_equivalent = [run](const StoredSchedule& stored) {
                          return run.schedule.is_equivalent_to(stored, run.times.due);
                        }};
  update.schedule.grace = run.grace;
  update.first_open = [now = run.started](const Record& record) {
    return first_open_due(record, now);
  };
  update.command = command_fingerprint(command);
  return update;
}

void warn_of_changes(const std::string& name, const StoredSchedule& wanted,
                     const ScheduleOutcome& outcome) {
  const std::optional<StoredSchedule>& before = outcome.before.schedule;
  if (before && outcome.has_changed_times) {
    complain_at_once("warning: the schedule of lock " + name + " changed from '" + before->text() +
                     "' to '" + wanted.text() +
                     "' | give every host the same schedule and time zone, or the job can run "
                     "more than once");
  } else if (before && before->grace && outcome.has_changed_grace) {
    complain_at_once(fmt::format(
        "warning: the grace period of lock {} changed from {} to {}; give every start of this job "
        "the same --grace",
        name, duration_text(*before->grace),
        wanted.grace ? duration_text(*wanted.grace) : "the default"));
  }
}

}  // namespace

ScheduledStart::ScheduledStart(const RunOptions& options) : options_(options) {
  if (!options.scheduled) {
    return;
  }
  const ScheduledRun& run = *options.scheduled;
  for (const std::string& warning : schedule_warnings(run.schedule, run.times.due)) {
    complain_at_once(warning);
  }
  // Outside a pod, this warning is printed only when the schedule is stored.
  std::optional<std::string> about_days = kubernetes_schedule_warning(run.schedule);
  if (about_days && std::getenv("KUBERNETES_SERVICE_HOST") != nullptr) {
    complain_at_once(*about_days);
    about_days.reset();
  }
  const ScheduleUpdate update = update_for_run(run, options.command);
  const auto result = std::make_shared<std::promise<Result<ScheduleOutcome>>>();
  stored_ = result->get_future();
  const auto on_stored = [result, about_days, name = options.lease.name,
                          wanted = update.schedule](const Result<ScheduleOutcome>& outcome) {
    if (outcome) {
      warn_of_changes(name, wanted, *outcome);
    }
    if (outcome && outcome->has_changed_times && about_days) {
      complain_at_once(*about_days);
    }
    result->set_value(outcome);
  };
  async_store_schedule(options.lease.name, update, stop_.get_token(), on_stored);
}

ScheduledStart::~ScheduledStart() {
  if (has_waited_ && stored_.valid() &&
      (stored_.wait_for(std::chrono::seconds(0)) != std::future_status::ready || !stored_.get())) {
    complain_at_once("warning: the lock servers have not confirmed the schedule of lock " +
                     options_.lease.name + "; run dex-lock check to see whether it is stored");
  }
  stop_.request_stop();
}

void ScheduledStart::wait() {
  has_waited_ = true;
  if (!stored_.valid() ||
      stored_.wait_for(limit_for_servers(kReleaseLimit)) != std::future_status::ready) {
    return;
  }
  auto stored = stored_.get();
  if (stored) {
    facts_ = std::move(stored->before);
    return;
  }
  complain_at_once(
      "warning: the schedule of lock " + options_.lease.name +
      " was not stored, so dex-lock check may not report missed runs: " + stored.error().text);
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
