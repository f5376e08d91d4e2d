#include "cli/jobs/job_state.hpp"

#include <utility>

#include "cli/jobs/verdict_text.hpp"
#include "protocol/record/job_client.hpp"

namespace dexlock {
namespace {

EndedRun latest_ended_job_run(LockStatus lock, const JobFacts& facts) {
  if (!facts.schedule || facts.schedule->command_digest.empty()) {
    return latest_ended_run(lock);
  }
  // A run of the job has a key or a recorded start.
  std::erase_if(lock.holders, [&](const HolderStatus& holder) {
    const auto run = facts.runs.find(holder.token);
    return run != facts.runs.end() && !run->second.start && job_tag_of(run->second.client).empty();
  });
  EndedRun lost;
  for (const LoggedRun& run : facts.log) {
    if (run.job.empty() && !run.start) {
      if (lock.last && lock.last->token == run.token) {
        lock.last.reset();
      }
    } else if (run.how != EndKind::released && run.token > lost.token) {
      lost = {run.how == EndKind::broken ? RunResult::broken : RunResult::crashed, run.token,
              run.host};
    }
  }
  const EndedRun latest = latest_ended_run(lock);
  return lost.token > latest.token ? lost : latest;
}

}  // namespace

JobState job_state(const LockStatus& lock, const JobFacts& facts, WallTime now,
                   const VerdictOptions& options) {
  JobState job{.has_run_repeatedly = facts.has_run_repeatedly,
               .is_scheduled = facts.schedule.has_value(),
               .is_moved = facts.is_moved,
               .ended = latest_ended_job_run(lock, facts)};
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

std::optional<CarriedDue> first_open_due(const Record& record, WallTime now) {
  const JobFacts facts = job_facts(record);
  LockStatus lock;
  if (record.last_run) {
    lock.last_run = *record.last_run;
  }
  const auto state = job_state(lock, facts, now).due;
  const auto carried = facts.schedule ? facts.schedule->carried : std::nullopt;
  if (!state && lock.last_run && !lock.last_run->outcome.succeeded) {
    // This host cannot evaluate the schedule, so the failure's start stands in for its due time.
    const DueTime start = std::chrono::floor<std::chrono::seconds>(lock.last_run->outcome.started);
    if (!carried || lock.last_run->last_success >= carried->due) {
      return CarriedDue{start, start + kUsualGrace};
    }
  }
  if (!state || (carried && carried->due == state->first_open)) {
    return carried;
  }
  return CarriedDue{state->first_open, state->schedule.next_after(state->first_open)};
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
