// The timeouts of a script that does not pass the same ones to every call of get-lock.
//
// Threads: none.
#pragma once

#include <chrono>

#include "protocol/record/terms.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

[[nodiscard]] inline bool varies_terms(Simulation& sim) {
  return sim.planted(Plant::longer_terms_keep_op) || sim.planted(Plant::unraised_terms_trusted) ||
         (sim.plant == Plant::none && happens(sim.random, 400'000));
}

// The scenario's limits allow for `longest`. A script acquires the lock with half of that. While it
// works, it draws the two times separately, so one call may raise one of them and lower the other.
[[nodiscard]] inline Terms draw_terms(Simulation& sim, const Terms& longest, bool is_working) {
  const auto draw = [&](std::chrono::milliseconds most) {
    const unsigned quarters = sim.healed ? 4U
                              : is_working && happens(sim.random, 400'000)
                                  ? between(sim.random, 3U, 4U)
                                  : 2U;
    return most * quarters / 4;
  };
  return {.lease = draw(longest.lease), .stop = draw(longest.stop)};
}

}  // namespace dexlock::sim
