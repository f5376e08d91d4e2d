#include "sim/world/gateway_runs.hpp"

#include <algorithm>
#include <memory>
#include <vector>

#include "sim/users/shell_script.hpp"
#include "sim/world/cas_world.hpp"
#include "sim/world/etcd_world.hpp"
#include "sim/world/membership_world.hpp"
#include "sim/world/scenario_shapes.hpp"

namespace dexlock::sim {

void World::add_shell_scripts() {
  std::vector<Host*> gateways;
  while (gateways.size() < sim_.scenario.gateways) {
    gateways.push_back(&add_host());
  }
  for (std::size_t left = sim_.scenario.shell_scripts; left > 0; --left) {
    users_.push_back(std::make_unique<ShellScript>(add_host(), gateways));
  }
}

Scenario draw_gateway_mix(std::uint64_t seed, const MixLimits& limits) {
  Random random(seed * 0x9E3779B97F4A7C15U + 150);
  const bool is_planted = is_gateway_plant(limits.plant);
  const bool changes_members =
      !limits.has_external_store() && !is_planted && (limits.only_membership || seed % 4 == 0);
  Scenario scenario;
  while (scenario.lease < std::chrono::seconds(5)) {     // The shell client refuses shorter leases.
    const std::uint64_t plain = 32 * random.next() + 1;  // These seeds have no special workload.
    scenario = changes_members ? draw_membership_mix(plain, limits) : draw_mix(plain, limits);
  }
  // Without other faults, many more holds last long enough to be transferred.
  if (is_planted || (!changes_members && happens(random, 400'000))) {
    without_faults(scenario);
  }
  scenario.gateways = between(random, 1U, 3U);
  scenario.shell_scripts = between(random, 1U, 2U);
  scenario.gateway_fault = between(random, 50'000U, 200'000U);
  scenario.clients = limits.clients != 0 ? limits.clients : between(random, 1U, 2U);
  scenario.package_share = 0;
  scenario.events_max *= 2;
  scenario.freezes = !is_planted && scenario.remove_every.count() == 0 && happens(random, 300'000);
  // Each call connects again, and has only a part of the lease to do so.
  scenario.far_delay = std::min<Nanoseconds>(scenario.far_delay, scenario.lease / 100);
  // A restore requires that all clients are stopped, and a delayed call cannot be.
  scenario.restore_every = {};
  if (is_planted) {
    scenario.gateways = scenario.shell_scripts = scenario.clients = 1;
    scenario.once_share = 0;
    scenario.stop = {};
    scenario.lease_times_max = 1;
    scenario.hold_max = scenario.think_max = scenario.lease / 4;
  }
  return scenario;
}

RunReport run_gateways(std::uint64_t seed, const MixLimits& limits, bool tracing) {
  const Scenario scenario = draw_gateway_mix(seed, limits);
  if (scenario.cas != CasFlavor::none) {
    return CasWorld(scenario, seed, limits.plant, tracing).run();
  }
  if (scenario.members != 0) {
    return EtcdWorld(scenario, seed, limits.plant, tracing).run();
  }
  return scenario.reconfigure_every.count() != 0
             ? MembershipWorld(scenario, seed, limits.plant, tracing).run()
             : World(scenario, seed, limits.plant, tracing).run();
}

}  // namespace dexlock::sim
