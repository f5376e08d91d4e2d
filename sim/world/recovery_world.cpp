#include "sim/world/recovery_world.hpp"

#include <algorithm>
#include <chrono>
#include <memory>

#include "sim/runtime/server.hpp"
#include "sim/users/rescuer.hpp"
#include "sim/world/membership_world.hpp"

namespace dexlock::sim {

bool is_recovery_seed(std::uint64_t seed, const MixLimits& limits) {
  const bool is_restricted = limits.servers != 0 || limits.only_forming || limits.only_pruning ||
                             limits.only_reservations || limits.only_membership ||
                             limits.only_migration;
  return limits.plant == Plant::none &&
         (limits.only_recovery ||
          (!is_restricted && seed % 32 == 9 && is_membership_seed(seed, limits)));
}

Scenario draw_recovery_mix(std::uint64_t seed, const MixLimits& limits) {
  Scenario scenario = draw_membership_mix(seed, limits);
  scenario.servers = std::max<std::size_t>(scenario.servers, 3);
  scenario.events_max *= 2;
  // Only a long lease outlasts the attempts to reach the lost servers, and so tests the wait.
  if (seed % 3 == 0) {
    calm_down(scenario);
    scenario.calm = false;  // The queue is lost with the majority, so its order is not checked.
    scenario.lease = std::chrono::minutes(2);
    scenario.hold_max = 2 * scenario.lease;
    scenario.think_max = scenario.lease;
    scenario.faulty = 5 * scenario.lease;
  }
  // These users rely on changes that a recovery may forget.
  scenario.freezes = false;
  scenario.package_share = 0;
  return scenario;
}

void RecoveryWorld::add_users() {
  World::add_users();
  const auto announce = [this](const Fleet::Servers& list) {
    for (const auto& host : sim_.hosts) {
      if (happens(sim_.random, 500'000)) {
        sim_.after(
            between(sim_.random, Nanoseconds(1), sim_.scenario.lease),
            [&updated = *host, addresses = addresses_of(list)] { updated.configure(addresses); });
      }
    }
  };
  users_.push_back(
      std::make_unique<Rescuer>(sim_.add_host(addresses_of(members_)), members_, announce));
}

// The recovery may only begin after the faults have stopped, and it waits for all leases.
Nanoseconds RecoveryWorld::progress_bound() const {
  return 2 * World::progress_bound() + std::chrono::minutes(4);
}

}  // namespace dexlock::sim
