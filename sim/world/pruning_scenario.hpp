// Shapes a run so that its locks are often free, and therefore often pruned.
//
// Threads: pure functions.
#pragma once

#include <cstdint>

#include "sim/base/scenario.hpp"

namespace dexlock::sim {

[[nodiscard]] bool is_pruning_seed(std::uint64_t seed, const MixLimits& limits);
void prepare_pruning(Scenario& scenario, std::uint64_t seed);

}  // namespace dexlock::sim
