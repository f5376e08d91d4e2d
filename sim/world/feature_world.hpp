// Runs in which all users depend on one feature. In the general mix, a patient user or one with
// saved state would often do the work that this feature has to do, and hide its failure.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "sim/world/world.hpp"

namespace dexlock::sim {

enum class Feature { deploys, batches, takeover, load_balancer, migration };

// Returns nothing for most seeds, and whenever `limits` asks for another kind of run.
[[nodiscard]] std::optional<Feature> feature_of_seed(std::uint64_t seed, const MixLimits& limits);
[[nodiscard]] RunReport run_feature(Feature feature, std::uint64_t seed, const MixLimits& limits,
                                    bool tracing);
[[nodiscard]] std::string feature_text(Feature feature, std::uint64_t seed,
                                       const MixLimits& limits);

}  // namespace dexlock::sim
