#include "cli/jobs/job_state.hpp"

#include <utility>

#include "cli/jobs/verdict_text.hpp"

namespace dexlock {

JobState job_state(const LockStatus& lock, const JobFacts& facts, WallTime now,
                   const VerdictOptions& options) {
  JobState job{.has_run_repeatedly = facts.has_run_repeatedly,
               .is_scheduled = facts.schedule.has_value()};
  if (!facts.schedule) {
    return job;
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

JobStates::JobStates(const std::vector<LockStatus>& locks, const JobFactsByLock& facts,
                     WallTime now) {
  for (const LockStatus& lock : locks) {
    if (const auto found = facts.find(lock.name); found != facts.end()) {
      states_.emplace(lock.name, job_state(lock, found->second, now));
    }
  }
}

const JobState& JobStates::of(const LockStatus& lock) const {
  static const JobState kWithoutFacts;
  const auto found = states_.find(lock.name);
  return found == states_.end() ? kWithoutFacts : found->second;
}

bool JobStates::is_job(const LockStatus& lock) const {
  return of(lock).is_scheduled || is_job_lock(lock);
}

int JobStates::rank(const LockStatus& lock) const {
  const JobState& job = of(lock);
  if (job.is_scheduled) {
    return job.needs_alert() ? 0 : 1;
  }
  // A later hold than the one with the outcome is a second run too.
  const bool is_repeated =
      job.has_run_repeatedly || (lock.last_run && lock.last_token > lock.last_run->token);
  return is_repeated ? 2 : 3;
}

}  // namespace dexlock
