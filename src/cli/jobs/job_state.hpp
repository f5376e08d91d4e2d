// The state of a job: how its latest run ended, and where it stands in its schedule.
//
// Threads: any. job_state() may read the time zone database.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/jobs/due_verdicts.hpp"

namespace dexlock {

struct JobState {
  bool is_scheduled = false;
  std::optional<DueState> due{};
  // This says why a scheduled job has no `due`, or that a wrong clock has canceled a coming run.
  std::string problem{};
  // This is set while an operator has silenced the job. The job can be late all the same.
  std::optional<JobSnooze> snooze{};
  // The job has a schedule, but migrate has moved it to other servers.
  bool is_moved = false;

  [[nodiscard]] bool is_late() const { return due && due->is_late; }
  [[nodiscard]] bool needs_alert() const { return is_late() || !problem.empty(); }
};

[[nodiscard]] JobState job_state(const LockStatus& lock, const JobFacts& facts, WallTime now,
                                 const VerdictOptions& options = {});

// Judges the runs that have ended. Returns nothing if there is no schedule that this host can load.
[[nodiscard]] std::optional<DueState> recorded_due_state(const Record& record, WallTime now);

// Returns the first due time that no success has settled, which may be in the future.
[[nodiscard]] std::optional<CarriedDue> first_open_due(const Record& record, WallTime now);

// The states of the jobs among many locks.
class JobStates {
 public:
  JobStates() = default;
  JobStates(const std::vector<LockStatus>& locks, JobFactsByName facts, WallTime now,
            const VerdictOptions& options = {});

  [[nodiscard]] const JobState& of(const LockStatus& lock) const;
  [[nodiscard]] const JobFacts& facts_of(const LockStatus& lock) const;
  [[nodiscard]] EndedRun ended_run(const LockStatus& lock) const {
    return latest_ended_run(lock, facts_of(lock));
  }
  // Returns true if the latest run failed, crashed, was interrupted or lost its lock.
  [[nodiscard]] bool has_failed(const LockStatus& lock) const {
    const EndedRun run = ended_run(lock);
    return run.is_lost() || run.result == RunResult::failed;
  }
  // Returns true if the lock has a schedule or an outcome, or if its first run has crashed.
  [[nodiscard]] bool is_job(const LockStatus& lock) const;
  // Returns a lower number for a job that deserves a limited place more. Scheduled jobs come
  // first, with the late ones ahead, and then the jobs that have run repeatedly.
  [[nodiscard]] int rank(const LockStatus& lock) const;

 private:
  JobFactsByName facts_;
  std::map<std::string, JobState> states_;
};

}  // namespace dexlock
