// Merges what a lock's record says about its runs into one list, and finds the due time of each.
// The sources are the run log, the finished jobs, the last outcome and the holders. Clients of
// version 0.5.0 write no run log, so their failures are known only until the next run has ended.
//
// Threads: pure functions.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cli/jobs/schedule.hpp"
#include "client/admin/lock_facts.hpp"

namespace dexlock {

// Clocks that differ by more than this are reported as wrong.
inline constexpr std::chrono::minutes kRunClockSkewMax{2};

struct KnownRun {
  std::uint64_t token = 0;             // This is 0 if only the success itself is known.
  RunResult result = RunResult::none;  // A run without a result is still going.
  int exit_status = 0;
  std::string host{};
  bool is_by_hand = false;  // It had no due time as its key, and counts for the latest one.
  // A run has no times if it is a holder that has not noted its start, and has no recent due time.
  bool has_times = true;
  DueTime due{};
  DueTime start{};  // If the start was not recorded, this is the earliest that it can have been.
  DueTime end{};    // This is the current time for a run that is still going.
  // A later run took place before this run's due time, so the clock of this run was ahead.
  bool is_premature = false;
  bool follows_unknown_run = true;  // The previous token is not in the list.

  [[nodiscard]] bool is_success() const { return result == RunResult::succeeded && !is_premature; }
  [[nodiscard]] bool is_failure() const {
    return result != RunResult::succeeded && result != RunResult::none && !is_premature;
  }
};

// Returns the runs in the order of their tokens. `due_times` has the recent due times in ascending
// order, and ends with the coming one. `since` is the time from which the schedule applies.
[[nodiscard]] std::vector<KnownRun> known_runs(const LockStatus& lock, const JobFacts& facts,
                                               const std::vector<DueTime>& due_times, DueTime since,
                                               DueTime now);

}  // namespace dexlock
