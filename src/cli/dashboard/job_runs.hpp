// Selects the jobs that get a timeline on the dashboard, and finds their slow runs and pauses.
//
// Threads: pure functions.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "cli/dashboard/dashboard_filter.hpp"
#include "dexlock/inspection.hpp"

namespace dexlock {

inline constexpr std::size_t kJobTimelinesMax = 25;

struct JobSelection {
  std::vector<const LockStatus*> shown;  // Failed jobs come first, and one-off jobs last.
  std::size_t total = 0;
};

// If too many jobs match, this prefers the failed ones, and then those that have run most often.
// Locks that were used only once never displace a recurring job.
[[nodiscard]] JobSelection select_jobs(const std::vector<LockStatus>& locks,
                                       const DashboardFilter& filter);

struct JobRun {
  enum class Kind { succeeded, slow, failed, running, unknown };

  Kind kind = Kind::unknown;
  std::string outcome;
  std::string host;
  std::optional<std::chrono::milliseconds> started;
  std::optional<std::chrono::milliseconds> duration;
  bool follows_gap = false;  // The history lacks the start of the hold before this one.
};

// Returns the runs, newest first. `holds` may be empty, or older than `lock`.
[[nodiscard]] std::vector<JobRun> job_runs(const LockStatus& lock,
                                           const std::vector<HoldStatus>& holds,
                                           std::chrono::milliseconds now);

// A job that otherwise starts at regular intervals did not start during this period.
struct JobPause {
  std::chrono::milliseconds from;
  std::chrono::milliseconds to;
};

[[nodiscard]] std::vector<JobPause> job_pauses(const std::vector<JobRun>& runs,
                                               std::chrono::milliseconds now);

}  // namespace dexlock
