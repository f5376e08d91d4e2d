#include "cli/jobs/schedule_plan.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <ranges>
#include <utility>

#include "base/quoted_text.hpp"
#include "base/try.hpp"
#include "cli/jobs/job_state.hpp"
#include "client/host/who_text.hpp"

namespace dexlock {
namespace {

bool starts_another_program(std::string_view word) {
  constexpr auto kLaunchers = std::to_array<std::string_view>(
      {"sh", "bash", "dash", "zsh", "python", "perl", "php", "ruby", "node", "java", "env", "nice",
       "ionice", "nohup", "sudo", "timeout"});
  word = word.substr(word.rfind('/') + 1);
  word = word.substr(0, word.find_last_not_of("0123456789.") + 1);  // An example is python3.11.
  return std::ranges::count(kLaunchers, word) > 0;
}

// A wrapper or an interpreter runs anything, so the program includes what it starts.
std::span<const std::string> program_words(std::span<const std::string> command) {
  const auto is_program = [](std::string_view word) {
    const bool is_setting = word.find_first_of("-0123456789") == 0 || word.contains('=');
    return !is_setting && !starts_another_program(word);
  };
  const auto before = std::ranges::find_if(command, is_program) - command.begin();
  return command.first(std::min(static_cast<std::size_t>(before) + 1, command.size()));
}

// The command is left out, because its arguments may be secret. The next start stores it.
std::string once_line(const std::string& name, const std::string& schedule) {
  return fmt::format("dex-lock once {} --schedule '{}'", name, schedule);
}

Result<Schedule> schedule_that_applies(const ScheduleRequest& request,
                                       const std::optional<StoredSchedule>& stored) {
  const Schedule& given = request.schedule;
  if (given.names_zone()) {
    return given;
  }
  auto schedule = stored ? given.in_zone(stored->zone) : given;
  if (!schedule) {
    return fail(Errc::bad_config, fmt::format("cannot use the stored schedule of lock {}: {}",
                                              request.name, schedule.error().text));
  }
  if (request.cron_zone.empty()) {
    return schedule;
  }
  if (const auto other = given.in_zone(request.cron_zone);
      other && other->is_equivalent_to(*schedule, whole_seconds(request.now))) {
    return schedule;
  }
  StoredSchedule wanted = schedule->stored({});
  const std::string current = wanted.text();
  wanted.zone = request.cron_zone;
  return fail(Errc::bad_argument,
              fmt::format("CRON_TZ is {}, but the schedule of lock {} uses the time zone {} | if "
                          "your scheduler follows CRON_TZ, write --schedule '{}' | if it ignores "
                          "the variable, as Debian's cron does, write --schedule '{}'",
                          quoted_text(request.cron_zone), request.name, schedule->zone().name(),
                          wanted.text(), current));
}

std::string why_time_is_wrong(const ScheduleRequest& request, const SchedulePlan& plan) {
  const auto has_later_run = [&](const Schedule& other) {
    return other.run_starting_at(request.now).due > plan.times.due;
  };
  if (has_later_run(request.schedule)) {
    return fmt::format(
        "this host's time zone is {0}, but the job's is {1} | start the job at its times in {1}, "
        "and write --schedule '{2}' | to move the job to {0} instead, run {3}",
        request.schedule.zone().name(), plan.schedule.zone().name(),
        plan.schedule.stored({}).text(),
        once_line(request.name, request.schedule.stored({}).text()));
  }
  if (request.is_in_pod && has_later_run(plan.schedule.in_kubernetes())) {
    return fmt::format(
        "Kubernetes and cron combine the two day fields of '{}' differently, and --schedule "
        "follows cron | in the CronJob and in --schedule, list the days without a *, as in 1-31/2",
        plan.schedule.stored({}).expression);
  }
  return "";
}

// Returns true if the latest run has failed, or may still fail.
bool has_unsettled_run(const Record& record, WallTime now) {
  const auto state = recorded_due_state(record, now);
  return !record.is_free() || (state && state->latest_failure) ||
         (record.last_run && !record.last_run->outcome.succeeded);
}

bool is_other_job(const ScheduleRequest& request, const Record& record,
                  const StoredSchedule& stored) {
  if (request.command.empty() || stored.command_digest.empty() ||
      is_digest_of(stored.command_digest, request.command)) {
    return false;
  }
  // One program can do two jobs, as in `borg create` and `borg prune`. Other arguments therefore
  // count as an edit only if that cannot hide a failure.
  return !is_digest_of(stored.program_digest, request.program) ||
         has_unsettled_run(record, request.now);
}

// Returns true if another host seems to start the job at the stored times.
bool are_times_in_use_elsewhere(const ScheduleRequest& request, const Record& record) {
  if (!record.is_free()) {
    return true;
  }
  const auto state = recorded_due_state(record, request.now);
  if (!state || !record.last_run ||
      record.last_run->outcome.host == request.host.substr(0, kHostBytesMax)) {
    return false;
  }
  for (const DueVerdict& verdict : std::ranges::reverse_view(state->verdicts)) {
    if (verdict.due + kPunctualStartMax <= whole_seconds(request.now)) {
      return verdict.verdict != RunVerdict::not_started;
    }
  }
  return true;
}

Result<void> check_change_of_times(const ScheduleRequest& request, const Record& record,
                                   const StoredSchedule& stored, const std::string& wanted) {
  if (is_other_job(request, record, stored)) {
    return fail(Errc::bad_config,
                fmt::format("the command was not started, because lock {0} belongs to a job with "
                            "another command and the schedule '{1}' | give each job its own lock "
                            "name, or leave out --schedule if this command only must not overlap "
                            "with that job | if this is the same job after an edit, first run {2}",
                            request.name, stored.text(), once_line(request.name, wanted)));
  }
  if (is_digest_of(stored.replaced_digest, wanted) && are_times_in_use_elsewhere(request, record)) {
    return fail(Errc::bad_config,
                fmt::format("the command was not started, because the schedule '{1}' of lock {0} "
                            "has been replaced by '{2}' | give every host the same schedule | to "
                            "change it back, run {3}",
                            request.name, wanted, stored.text(), once_line(request.name, wanted)));
  }
  return {};
}

// The salt of a lock stays, because each new one would reveal more about its command.
std::string salt_for(const ScheduleRequest& request, const StoredSchedule& stored) {
  return stored.command_digest.empty()
             ? new_digest_salt(request.host + std::to_string(request.now.count()))
             : stored.command_digest;
}

// No program matches this digest, so every other command with other times is another job.
std::string pinned_program(const StoredSchedule& stored) {
  return salted_digest(stored.command_digest, "pinned " + stored.command_digest);
}

// Returns true if a start with other times and arguments has taken the lock's schedule from this
// very job. The job has come back, so that start was a second job and not an edit.
bool was_displaced(const ScheduleRequest& request, const StoredSchedule& stored,
                   const std::string& wanted) {
  return request.is_start &&
         is_digest_of(stored.replaced_digest,
                      wanted + salted_digest(stored.command_digest, request.command));
}

StoredSchedule with_other_times(const ScheduleRequest& request, const Record& record,
                                const SchedulePlan& plan, StoredSchedule stored) {
  const bool may_displace =
      request.is_start && !is_digest_of(stored.command_digest, request.command);
  const bool comes_back = was_displaced(request, stored, plan.stored.text());
  stored.replaced_digest = salted_digest(
      salt_for(request, stored), stored.text() + (may_displace ? stored.command_digest : ""));
  if (comes_back) {
    stored.command_digest = salted_digest(stored.command_digest, request.command);
    stored.program_digest = pinned_program(stored);
  }
  stored.expression = plan.stored.expression;
  stored.zone = plan.stored.zone;
  stored.since = request.is_start ? plan.times.change_applies : plan.stored.since;
  stored.is_replacement = true;
  const auto open = first_open_due(record, request.now);
  stored.carried = open && open->due < stored.since ? open : std::nullopt;
  return stored;
}

void add_command(const ScheduleRequest& request, const Record& record, SchedulePlan& plan) {
  StoredSchedule& stored = plan.stored;
  // A start that will not run does not replace the command that has done the job.
  const bool keeps_other = request.is_start && !stored.command_digest.empty() &&
                           !is_digest_of(stored.command_digest, request.command) &&
                           job_facts(record).is_done(plan.times.due);
  if (!request.command.empty() && !keeps_other) {
    const std::string salt = salt_for(request, stored);
    stored.command_digest = salted_digest(salt, request.command);
    if (stored.program_digest != pinned_program(stored)) {
      stored.program_digest = salted_digest(salt, request.program);
    }
  }
}

}  // namespace

ScheduleRequest schedule_request(std::string name, Schedule schedule, WallTime now,
                                 std::span<const std::string> command) {
  const char* const cron_zone = std::getenv("CRON_TZ");
  return {.name = std::move(name),
          .schedule = std::move(schedule),
          .now = now,
          .command = command.empty() ? "" : command_fingerprint(command),
          .program = command.empty() ? "" : command_fingerprint(program_words(command)),
          .host = system_host_name(),
          .cron_zone = cron_zone == nullptr ? "" : cron_zone,
          .is_in_pod = std::getenv("KUBERNETES_SERVICE_HOST") != nullptr};
}

Result<SchedulePlan> plan_schedule(const ScheduleRequest& request, const Record& record) {
  const auto stored = stored_schedule(record);
  TRY_ASSIGN(const auto schedule, schedule_that_applies(request, stored));
  SchedulePlan plan{.schedule = schedule, .times = schedule.run_starting_at(request.now)};
  const DueTime since =
      request.is_start ? plan.times.due : whole_seconds(request.now) + std::chrono::seconds(1);
  plan.stored = schedule.stored(since);
  plan.has_changed_times =
      !stored || !(stored->has_text_of(plan.stored) || schedule.is_equivalent_to(*stored, since));
  if (stored && plan.has_changed_times) {
    if (request.is_start) {
      TRY(check_change_of_times(request, record, *stored, plan.stored.text()));
    }
    plan.stored = with_other_times(request, record, plan, *stored);
  } else if (stored) {
    plan.stored = *stored;
  }
  if (request.is_start || request.grace) {
    plan.stored.grace = request.grace;
  }
  add_command(request, record, plan);
  plan.wrong_time = why_time_is_wrong(request, plan);
  return plan;
}

std::optional<StoredSchedule> planned_schedule(const ScheduleRequest& request,
                                               const Record& record) {
  const auto plan = plan_schedule(request, record);
  return plan ? std::optional(plan->stored) : std::nullopt;
}

}  // namespace dexlock
