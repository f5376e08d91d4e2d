// Finds the lock servers that are down, for `check --warnings`.
//
// Threads: any.
#pragma once

#include <chrono>

#include "cli/inspect/job_check.hpp"

namespace dexlock {

// Adds a warning for each server that is unavailable or does not vote. Unlike the check of a job,
// this waits for every server, so that a slow one is not reported. It writes nothing.
[[nodiscard]] JobCheck with_server_problems(JobCheck check, std::chrono::milliseconds patience);

}  // namespace dexlock
