// What clocks a host of the simulated world has: drawn when it is made, booted or slewed.
//
// Threads: pure but for the random numbers of the context.
#pragma once

#include "lock/instant.hpp"
#include "sim/base/fake_clock.hpp"
#include "sim/world/sim_context.hpp"

namespace dexlock::sim {

// How fast its clocks run, by the clock faults of this run's scenario.
ClockRates draw_rates(SimContext& context);

// What its clocks show just after a boot.
Instant draw_uptime(SimContext& context);

}  // namespace dexlock::sim
