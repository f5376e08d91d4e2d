// The scenario of a run on a compare-and-swap store.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <string>

#include "sim/base/scenario.hpp"

namespace dexlock::sim {

// Returns the store that these limits ask for, or that their injected bug needs.
[[nodiscard]] CasFlavor cas_flavor_of(const MixLimits& limits);

// Adapts a scenario to that store. It draws its own random numbers, so the rest stays the same.
void draw_cas(Scenario& scenario, std::uint64_t seed, const MixLimits& limits);

[[nodiscard]] std::string cas_text(const Scenario& scenario);

}  // namespace dexlock::sim
