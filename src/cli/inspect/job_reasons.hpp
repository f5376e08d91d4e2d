// Explains what keeps a job from succeeding: how its latest run ended, and what blocks its lock.
//
// Threads: pure functions. The texts may contain any bytes.
#pragma once

#include <string>
#include <vector>

#include "cli/jobs/run_result.hpp"
#include "dexlock/inspection.hpp"

namespace dexlock {

struct JobReason {
  std::string word;  // Scripts read these words, which docs/reference/json.md lists.
  std::string text;
  std::string brief{};  // `check --all` prints this, if it explains why the job cannot run.
};

[[nodiscard]] std::vector<JobReason> job_reasons(const LockStatus& lock, const LockFacts& facts);

}  // namespace dexlock
