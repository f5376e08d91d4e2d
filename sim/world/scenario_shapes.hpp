// Adjusts a random scenario so that a certain situation becomes likely in it.
//
// Threads: pure functions.
#pragma once

#include <cstddef>

#include "sim/base/plant.hpp"
#include "sim/base/scenario.hpp"

namespace dexlock::sim {

void without_faults(Scenario& scenario);
void need_silent_holders(Scenario& scenario);
void need_brief_holds(Scenario& scenario);
void need_absences(Scenario& scenario);
void need_jobs(Scenario& scenario);

// These two choose the conditions under which an injected bug has an effect.
[[nodiscard]] std::size_t servers_for(Plant plant);
void prepare_for(Plant plant, Scenario& scenario);

}  // namespace dexlock::sim
