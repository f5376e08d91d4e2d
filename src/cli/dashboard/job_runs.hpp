// Selects the jobs that get a timeline on the dashboard, and finds their slow and missed runs.
//
// Threads: pure functions.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "cli/dashboard/dashboard_filter.hpp"
#include "cli/jobs/job_state.hpp"
#include "dexlock/inspection.hpp"

namespace dexlock {

inline constexpr std::size_t kJobTimelinesMax = 25;
// Scheduled jobs may exceed that limit, up to this one.
inline constexpr std::size_t kScheduledTimelinesMax = 500;

struct JobSelection {
  std::vector<const LockStatus*> shown;  // Late jobs come first, and one-off jobs last.
  std::size_t total = 0;
};

// If too many jobs match, this follows JobStates::rank(). Within a rank, it prefers the failed
// jobs, and then those that have run most often.
[[nodiscard]] JobSelection select_jobs(const std::vector<LockStatus>& locks,
                                       const DashboardFilter& filter, const JobStates& states = {});

struct JobRun {
  enum class Kind { succeeded, failed, running, unknown };

  Kind kind = Kind::unknown;
  bool is_slow = false;
  std::string outcome;
  std::string host;
  std::optional<std::chrono::milliseconds> started;
  std::optional<std::chrono::milliseconds> duration;
};

// Returns the runs, newest first. `holds` may be empty, or older than `lock`.
[[nodiscard]] std::vector<JobRun> job_runs(const LockStatus& lock,
                                           const std::vector<HoldStatus>& holds,
                                           std::chrono::milliseconds now);

// Returns the runs of a scheduled job, newest first. They come from the lock's record, as the
// verdicts do, so every kind of server has them.
[[nodiscard]] std::vector<JobRun> scheduled_job_runs(const LockStatus& lock, const JobFacts& facts,
                                                     const DueState& state, DueTime now);

// Returns the missed due times that have had no success, newest first. It goes back to the
// oldest of the `runs`, and by at least 14 due times.
[[nodiscard]] std::vector<DueVerdict> missed_due_times(const DueState& state,
                                                       const std::vector<JobRun>& runs);

}  // namespace dexlock
