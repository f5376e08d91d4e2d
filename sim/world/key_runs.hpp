// Runs on a lock whose list of finished keys is full, so that every job moves keys to the archive.
// The users repeat old keys, finish new ones, and reset those that are about to move.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <string>

#include "sim/world/world.hpp"

namespace dexlock::sim {

[[nodiscard]] RunReport run_keys(std::uint64_t seed, const MixLimits& limits, bool tracing);
[[nodiscard]] std::string keys_text(std::uint64_t seed, const MixLimits& limits);

}  // namespace dexlock::sim
