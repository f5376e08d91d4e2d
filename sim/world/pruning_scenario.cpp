#include "sim/world/pruning_scenario.hpp"

#include <algorithm>

#include "sim/base/draw.hpp"

namespace dexlock::sim {

bool is_pruning_seed(std::uint64_t seed, const MixLimits& limits) {
  if (limits.plant != Plant::none) {
    return is_prune_plant(limits.plant);
  }
  if (limits.only_jobs || limits.clients != 0) {
    return limits.only_pruning;
  }
  // The odd seed also changes the members of its group.
  return limits.only_pruning || seed % 32 == 4 || seed % 32 == 21;
}

void prepare_pruning(Scenario& scenario, std::uint64_t seed) {
  Random random(seed * 0x9E3779B97F4A7C15U + 36);
  scenario.prunes = true;
  scenario.calm = false;  // The ballots of a prune can reorder clients that arrive together.
  scenario.clients = std::min<std::size_t>(scenario.clients, between(random, 2U, 4U));
  // The checker of jobs follows one lock.
  scenario.locks = scenario.jobs ? 1 : between(random, 1U, 3U);
  scenario.package_share = 0;
  scenario.store_share = std::min(scenario.store_share, 20'000U);
  scenario.hold_max = between(random, scenario.lease / 50, scenario.lease * 2);
  scenario.think_max = between(random, scenario.lease / 2, scenario.lease * 3);
  scenario.events_max *= 2;
}

}  // namespace dexlock::sim
