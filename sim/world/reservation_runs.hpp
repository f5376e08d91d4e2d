// Runs in which pipelines reserve locks, jobs store their outcomes, and deployments use --latest.
// They add these users to one of the other worlds.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <string>

#include "sim/base/run_report.hpp"
#include "sim/base/scenario.hpp"

namespace dexlock::sim {

[[nodiscard]] bool is_reservation_seed(std::uint64_t seed, const MixLimits& limits);
[[nodiscard]] RunReport run_reservations(std::uint64_t seed, const MixLimits& limits, bool tracing);
[[nodiscard]] std::string reservations_text(std::uint64_t seed, const MixLimits& limits);

}  // namespace dexlock::sim
