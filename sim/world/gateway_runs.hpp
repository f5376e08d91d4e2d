// Runs in which shell clients hold the lock through gateways, on any kind of server.
//
// Threads: none.
#pragma once

#include <cstdint>

#include "sim/base/run_report.hpp"
#include "sim/base/scenario.hpp"

namespace dexlock::sim {

[[nodiscard]] Scenario draw_gateway_mix(std::uint64_t seed, const MixLimits& limits);
[[nodiscard]] RunReport run_gateways(std::uint64_t seed, const MixLimits& limits, bool tracing);

}  // namespace dexlock::sim
