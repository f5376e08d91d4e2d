// Gives each recent due time of a job one verdict, and derives from them whether the job is late.
//
// A success *settles* its own due time and all earlier ones. If it started in time or by hand, it
// also settles the due times that it blocked, unless a run for one of them has failed since. A job
// is late when the grace period of its first unsettled due time has ended. A due time is *missed*
// if it was not settled within its grace period. Its own run may take longer if it started in time.
//
// Threads: pure functions.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <vector>

#include "cli/jobs/known_runs.hpp"

namespace dexlock {

inline constexpr std::chrono::seconds kUsualGrace = std::chrono::hours(1);
// A missed due time is reported for this long, so that an hourly check sees it.
inline constexpr std::chrono::minutes kMissReportTime{70};
// A run is reported when it has lasted for this long, and for its grace period.
inline constexpr std::chrono::hours kOverlongRun{24};
inline constexpr std::size_t kVerdictsMin = 14;

// The verdict is `no_success` if the record does not show which of the others applies.
enum class RunVerdict { succeeded, running, failed, crashed, not_started, skipped, no_success };

struct DueVerdict {
  DueTime due;
  RunVerdict verdict = RunVerdict::not_started;
  // This is the run that decides the verdict. If the due time was skipped, it is the earlier run.
  std::optional<KnownRun> run{};
  std::optional<KnownRun> failure{};  // This is the latest attempt that failed or crashed.
  bool is_missed = false;
  bool is_recent_miss = false;  // A snooze excuses every due time before its end.
};

// Where a job stands in its schedule.
struct DueState {
  Schedule schedule;
  std::optional<std::chrono::seconds> grace{};  // If this is set, it may span several due times.
  std::vector<DueVerdict> verdicts{};  // The oldest comes first. None is older than the schedule.
  DueTime first_open{};  // This is the first unsettled due time. It may be in the future.
  DueTime due{};         // This is the latest due time, or the latest one that makes the job late.
  DueTime deadline{};    // The job is late after this time, unless a run succeeds.
  DueTime deadline_without_run{};  // This would be the deadline if the current holder had crashed.
  bool is_late = false;
  bool has_future_start = false;  // The schedule was stored by a clock that is far ahead of ours.
  std::optional<KnownRun> latest_failure{};  // This is set if no run has succeeded since.
  std::optional<KnownRun> overlong_run{};
  std::optional<KnownRun> future_success{};  // Its due time has not come yet, and will be skipped.

  // Returns null for a time without a verdict.
  [[nodiscard]] const DueVerdict* verdict_for(DueTime time) const;
  // Returns the recent misses that the job has recovered from, oldest first.
  [[nodiscard]] std::vector<const DueVerdict*> settled_misses() const;
};

struct VerdictOptions {
  // This replaces the job's grace period. It ends at the next due time, unless the job has its own.
  std::optional<std::chrono::seconds> grace{};
  std::size_t due_times = kVerdictsMin;  // A frequent job gets more verdicts than this.
};

// `facts` must have a schedule, from which `schedule` was loaded.
[[nodiscard]] DueState due_state(Schedule schedule, const LockStatus& lock, const JobFacts& facts,
                                 DueTime now, const VerdictOptions& options);

}  // namespace dexlock
