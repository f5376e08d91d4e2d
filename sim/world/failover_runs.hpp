// Runs in which every client is a host of a failover package, on any kind of server.
//
// Threads: none.
#pragma once

#include <cstdint>

#include "sim/base/run_report.hpp"
#include "sim/base/scenario.hpp"

namespace dexlock::sim {

[[nodiscard]] Scenario draw_failover_mix(std::uint64_t seed, const MixLimits& limits);
[[nodiscard]] RunReport run_failover(std::uint64_t seed, const MixLimits& limits, bool tracing);

}  // namespace dexlock::sim
