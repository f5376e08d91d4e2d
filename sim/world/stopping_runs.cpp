#include "sim/world/stopping_runs.hpp"

#include <algorithm>
#include <cstddef>

#include "sim/world/cas_world.hpp"
#include "sim/world/etcd_world.hpp"
#include "sim/world/scenario_shapes.hpp"

namespace dexlock::sim {

Scenario draw_stopping_mix(std::uint64_t seed, const MixLimits& limits) {
  Random random(seed * 0x9E3779B97F4A7C15U + 121);
  Scenario scenario = draw_mix(32 * seed + 1, limits);  // These seeds have no special workload.
  // With cuts as the only other fault, many more commands get to run.
  if (happens(random, 500'000)) {
    without_faults(scenario);
    scenario.cut_every = 2 * scenario.lease;
  }
  if (happens(random, 600'000)) {
    need_jobs(scenario);
  }
  scenario.clients =
      limits.clients != 0 ? limits.clients : std::min<std::size_t>(scenario.clients, 3);
  scenario.disturbed_runs = scenario.outcome_share = 1'000'000;
  scenario.once_share = scenario.package_share = 0;
  scenario.work_to_the_limit = happens(random, 200'000);
  scenario.hold_max = 2 * scenario.lease;
  scenario.think_max = 4 * scenario.lease;
  // A lost record takes its outcome and its finished jobs with it.
  scenario.remove_every = scenario.restore_every = scenario.failover_every = Nanoseconds(0);
  scenario.dump_every = Nanoseconds(0);
  return scenario;
}

RunReport run_stopping(std::uint64_t seed, const MixLimits& limits, bool tracing) {
  const Scenario scenario = draw_stopping_mix(seed, limits);
  if (limits.etcd) {
    return EtcdWorld(scenario, seed, limits.plant, tracing).run();
  }
  return limits.cas != CasFlavor::none ? CasWorld(scenario, seed, limits.plant, tracing).run()
                                       : World(scenario, seed, limits.plant, tracing).run();
}

}  // namespace dexlock::sim
