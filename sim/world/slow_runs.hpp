// Runs with slow replies or slow connections, on any kind of server.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <string>

#include "sim/base/run_report.hpp"
#include "sim/base/scenario.hpp"

namespace dexlock::sim {

[[nodiscard]] RunReport run_slow(std::uint64_t seed, const MixLimits& limits, bool tracing);
[[nodiscard]] std::string slow_text(std::uint64_t seed, const MixLimits& limits);

}  // namespace dexlock::sim
