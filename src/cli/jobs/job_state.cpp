#include "cli/jobs/job_state.hpp"

#include <utility>

#include "cli/jobs/verdict_text.hpp"
#include "failover/rules/package_records.hpp"

namespace dexlock {

JobState job_state(const LockStatus& lock, const JobFacts& facts, WallTime now,
                   const VerdictOptions& options) {
  JobState job{.is_scheduled = facts.schedule.has_value(), .is_moved = facts.is_moved};
  if (!facts.schedule || facts.is_moved) {
    return job;
  }
  if (const auto& snooze = facts.schedule->snooze; snooze && now < snooze->until) {
    job.snooze = snooze;
  }
  auto schedule = Schedule::load(*facts.schedule);
  if (!schedule) {
    job.problem = "cannot evaluate its schedule: " + schedule.error().text;
    return job;
  }
  job.due = due_state(std::move(*schedule), lock, facts, whole_seconds(now), options);
  if (job.due->future_success) {
    job.problem = early_success_text(lock.name, *job.due, *job.due->future_success, now);
  }
  return job;
}

std::optional<DueState> recorded_due_state(const Record& record, WallTime now) {
  LockStatus lock;
  if (record.last_run) {
    lock.last_run = *record.last_run;
  }
  return job_state(lock, job_facts(record), now).due;
}

std::optional<CarriedDue> first_open_due(const Record& record, WallTime now) {
  const auto state = recorded_due_state(record, now);
  const auto schedule = stored_schedule(record);
  const auto carried = schedule ? schedule->carried : std::nullopt;
  if (!state && record.last_run && !record.last_run->outcome.succeeded) {
    // This host cannot evaluate the schedule, so the failure's start stands in for its due time.
    const DueTime start =
        std::chrono::floor<std::chrono::seconds>(record.last_run->outcome.started);
    if (!carried || record.last_run->last_success >= carried->due) {
      return CarriedDue{start, start + kUsualGrace};
    }
  }
  if (!state || (carried && carried->due == state->first_open)) {
    return carried;
  }
  return CarriedDue{state->first_open, state->schedule.next_after(state->first_open)};
}

JobStates::JobStates(const std::vector<LockStatus>& locks, JobFactsByName facts, WallTime now,
                     const VerdictOptions& options)
    : facts_(std::move(facts)) {
  for (const LockStatus& lock : locks) {
    if (facts_of(lock).schedule) {
      states_.emplace(lock.name, job_state(lock, facts_of(lock), now, options));
    }
  }
}

const JobFacts& JobStates::facts_of(const LockStatus& lock) const {
  static const JobFacts kNone;
  const auto found = facts_.find(lock.name);
  return found == facts_.end() ? kNone : found->second;
}

const JobState& JobStates::of(const LockStatus& lock) const {
  static const JobState kWithoutFacts;
  const auto found = states_.find(lock.name);
  return found == states_.end() ? kWithoutFacts : found->second;
}

bool JobStates::is_job(const LockStatus& lock) const {
  // A service that another host has taken over would otherwise count as a crashed job for months.
  return of(lock).is_scheduled || lock.last_run ||
         (ended_run(lock).result == RunResult::crashed && unexpired_holder(lock) == nullptr &&
          !lock.name.starts_with(lock_of("")));
}

int JobStates::rank(const LockStatus& lock) const {
  const JobState& job = of(lock);
  if (job.is_scheduled) {
    return job.needs_alert() ? 0 : 1;
  }
  // A later hold than the one with the outcome is a second run too.
  const bool is_repeated = facts_of(lock).has_run_repeatedly ||
                           (lock.last_run && lock.last_token > lock.last_run->token);
  return is_repeated ? 2 : 3;
}

}  // namespace dexlock
