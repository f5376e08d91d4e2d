// The part of the plan of `prune` that says which job outcomes will be removed.
//
// Threads: any.
#pragma once

#include <string>
#include <vector>

#include "dexlock/prune.hpp"

namespace dexlock {

// Returns indented lines, or an empty string if there are no outcomes. They must be sorted by name.
// Many similar names share one line, so that a monthly job stands out among thousands of files.
[[nodiscard]] std::string pruned_outcomes_text(const std::vector<PrunedOutcome>& outcomes);

}  // namespace dexlock
