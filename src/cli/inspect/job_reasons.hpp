// Explains what keeps a job from succeeding: how its latest run ended, and what blocks its lock.
//
// Threads: pure functions. The texts may contain any bytes.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/jobs/run_result.hpp"
#include "dexlock/inspection.hpp"

namespace dexlock {

struct JobReason {
  std::string word;  // Scripts read these words, which docs/reference/json.md lists.
  std::string text;
  bool is_deliberate = false;  // A user has blocked the lock, by a freeze or a reservation.
};

// `earlier` is a previous reading of the lock, which shows whether its holder is still active.
// `run` is the latest run that has ended, if the caller knows more than latest_ended_run().
[[nodiscard]] std::vector<JobReason> job_reasons(const LockStatus& lock, const LockStatus& earlier,
                                                 const std::optional<EndedRun>& run = std::nullopt);

}  // namespace dexlock
