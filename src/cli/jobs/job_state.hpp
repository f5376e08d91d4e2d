// The state of a job: how its latest run ended, and where it stands in its schedule.
//
// Threads: any. job_state() may read the time zone database.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/jobs/due_verdicts.hpp"
#include "cli/jobs/run_result.hpp"
#include "dexlock/inspection.hpp"

namespace dexlock {

struct JobState {
  bool has_run_repeatedly = false;
  bool is_scheduled = false;
  std::optional<DueState> due{};
  // This says why a scheduled job has no `due`, or that a wrong clock has canceled a coming run.
  std::string problem{};
  // This is set while an operator has silenced the job. The job can be late all the same.
  std::optional<JobSnooze> snooze{};
  // The job has a schedule, but migrate has moved it to other servers.
  bool is_moved = false;
  EndedRun ended{};  // Unlike latest_ended_run(), this ignores other commands under the lock.

  [[nodiscard]] bool is_late() const { return due && due->is_late; }
  [[nodiscard]] bool needs_alert() const { return is_late() || !problem.empty(); }
};

[[nodiscard]] JobState job_state(const LockStatus& lock, const JobFacts& facts, WallTime now,
                                 const VerdictOptions& options = {});

// Returns the first due time that no success has settled, which may be in the future.
[[nodiscard]] std::optional<CarriedDue> first_open_due(const Record& record, WallTime now);

// The states of the jobs among many locks.
class JobStates {
 public:
  JobStates() = default;
  JobStates(const std::vector<LockStatus>& locks, const JobFactsByLock& facts, WallTime now);

  [[nodiscard]] const JobState& of(const LockStatus& lock) const;
  // Returns true for a scheduled lock too, even if no run has ended yet.
  [[nodiscard]] bool is_job(const LockStatus& lock) const;
  // Returns a lower number for a job that deserves a limited place more. Scheduled jobs come
  // first, with the late ones ahead, and then the jobs that have run repeatedly.
  [[nodiscard]] int rank(const LockStatus& lock) const;

 private:
  std::map<std::string, JobState> states_;
};

}  // namespace dexlock
