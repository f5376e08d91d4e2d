// Runs in which many jobs start together on an etcd with limited capacity and costly logins. The
// jobs must finish in time and with few logins, and earlier holders must keep their locks.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <string>

#include "sim/base/run_report.hpp"
#include "sim/base/scenario.hpp"

namespace dexlock::sim {

[[nodiscard]] RunReport run_burst(std::uint64_t seed, const MixLimits& limits, bool tracing);
[[nodiscard]] std::string burst_text(std::uint64_t seed, const MixLimits& limits);

}  // namespace dexlock::sim
