// What shapes a run in which the lock servers are one etcd cluster.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <string>

#include "sim/base/scenario.hpp"

namespace dexlock::sim {

// Turns a scenario into one with an etcd cluster; drawn apart, so that all else stays as it is.
void draw_etcd(Scenario& scenario, std::uint64_t seed, Plant plant);

[[nodiscard]] std::string etcd_text(const Scenario& scenario);

}  // namespace dexlock::sim
