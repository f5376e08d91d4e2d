// Runs in which a crowd of waiters is killed, hangs or pauses, and nothing else goes wrong.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <string>

#include "sim/base/run_report.hpp"
#include "sim/base/scenario.hpp"

namespace dexlock::sim {

[[nodiscard]] RunReport run_dead_waiters(std::uint64_t seed, const MixLimits& limits, bool tracing);
[[nodiscard]] std::string dead_waiters_text(std::uint64_t seed, const MixLimits& limits);

}  // namespace dexlock::sim
