#include "sim/world/failover_runs.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "sim/world/cas_world.hpp"
#include "sim/world/etcd_world.hpp"
#include "sim/world/scenario_shapes.hpp"

namespace dexlock::sim {

Scenario draw_failover_mix(std::uint64_t seed, const MixLimits& limits) {
  Random random(seed * 0x9E3779B97F4A7C15U + 137);
  Scenario scenario = draw_mix(32 * seed + 1, limits);  // These seeds have no special workload.
  // With fewer faults, a package runs for longer, and each guard has more decisions to make.
  if (happens(random, 700'000)) {
    without_faults(scenario);
    const auto sometimes = [&] {
      return happens(random, 600'000) ? scenario.lease * between(random, 2U, 12U)
                                      : std::chrono::milliseconds(0);
    };
    scenario.cut_every = sometimes() / 3;
    scenario.kill_every = sometimes();
    scenario.pause_every = sometimes();
  }
  scenario.clients =
      limits.clients != 0 ? limits.clients : std::min<std::size_t>(scenario.clients, 3);
  scenario.package_share = 1'000'000;
  scenario.think_max = scenario.lease;
  scenario.restore_every = Nanoseconds(0);  // The operator of a restore cannot stop a package.
  return scenario;
}

RunReport run_failover(std::uint64_t seed, const MixLimits& limits, bool tracing) {
  const Scenario scenario = draw_failover_mix(seed, limits);
  if (limits.etcd) {
    return EtcdWorld(scenario, seed, limits.plant, tracing).run();
  }
  return limits.cas != CasFlavor::none ? CasWorld(scenario, seed, limits.plant, tracing).run()
                                       : World(scenario, seed, limits.plant, tracing).run();
}

}  // namespace dexlock::sim
