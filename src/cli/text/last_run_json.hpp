// The last run of a lock as JSON. docs/reference/json.md describes the fields.
//
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>

#include "dexlock/outcome.hpp"

namespace dexlock {

// Returns "null" if no run has stored an outcome.
[[nodiscard]] std::string last_run_json(const std::optional<LastJob>& run);
[[nodiscard]] std::string job_outcome_json(const std::optional<JobOutcome>& outcome);

}  // namespace dexlock
