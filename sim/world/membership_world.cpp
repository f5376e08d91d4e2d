#include "sim/world/membership_world.hpp"

#include <algorithm>
#include <chrono>
#include <memory>

#include "net/line_process.hpp"
#include "net/line_socket.hpp"
#include "sim/runtime/server.hpp"
#include "sim/users/epoch_raiser.hpp"
#include "sim/users/membership_audit.hpp"
#include "sim/users/reconfigurer.hpp"
#include "sim/users/retirer.hpp"

namespace dexlock::sim {
namespace {

constexpr std::size_t kLargeValueBytes = 2000;

// The values exceed what a link can queue. Such a run is expensive, so it has little else to do.
void need_bulk(Scenario& scenario, bool is_native) {
  calm_down(scenario);
  scenario.queues = is_native;
  scenario.idle_locks = (is_native ? kSocketQueueMax : kChildQueueMax) / kLargeValueBytes + 50;
  scenario.idle_value_bytes = kLargeValueBytes;
  scenario.servers = std::min<std::size_t>(scenario.servers, 3);
  scenario.events_max /= 4;
}

void cut_off(Simulation& sim, std::size_t host, const Fleet::Servers& servers) {
  if (sim.healed) {
    return;
  }
  sim.counts.add(Seen::cuts);
  for (const Server* server : servers) {
    sim.network.cut(host, server->index(), Direction::to_server);
  }
  sim.repair_later(3 * sim.scenario.lease, [&sim, host, servers] {
    for (const Server* server : servers) {
      sim.network.mend(host, server->index(), Direction::to_server);
    }
  });
}

}  // namespace

bool is_membership_seed(std::uint64_t seed, const MixLimits& limits) {
  if (limits.plant != Plant::none) {
    return is_membership_plant(limits.plant);
  }
  if (limits.has_external_store() || limits.only_brief || limits.only_absences ||
      limits.only_jobs || limits.unbounded_clocks) {
    return false;
  }
  return limits.only_membership || seed % 2 == 1;
}

Scenario draw_membership_mix(std::uint64_t seed, const MixLimits& limits) {
  // Odd seeds have none of the special workloads that forbid a pause of the group.
  Scenario scenario = draw_mix(seed % 2 == 1 ? seed : ~seed, limits);
  // The fleet decides which servers are lost, because it knows the lists that are being tried.
  scenario.wipe_every = {};
  scenario.tear_record = 0;
  scenario.idle_locks = 2;
  if (limits.plant != Plant::none) {
    return scenario;
  }
  Random random(seed * 0x9E3779B97F4A7C15U + 5);
  scenario.clients =
      limits.clients != 0 ? limits.clients : std::min<std::size_t>(scenario.clients, 5);
  scenario.events_max = scenario.events_max * 3 / 4;
  // All new servers must answer at once, which rarely happens among many faults.
  if (happens(random, 400'000)) {
    calm_down(scenario);
    scenario.calm = limits.calm;
  }
  if (happens(random, 10'000)) {
    need_bulk(scenario, happens(random, 50'000));
  }
  scenario.reconfigure_every = between(random, scenario.lease / 10, scenario.lease);
  scenario.retires = happens(random, 200'000);
  return scenario;
}

void MembershipWorld::add_servers() {
  World::add_servers();
  fleet_.emplace(sim_, members_);
  idle_locks_.emplace(members_, sim_.scenario.idle_locks, sim_.scenario.idle_value_bytes,
                      sim_.random);
  if (members_.size() >= 3 && happens(sim_.random, 200'000)) {
    idle_locks_->damage_one(any_server());
  }
}

void MembershipWorld::add_users() {
  World::add_users();
  for (const auto& host : sim_.hosts) {
    if (happens(sim_.random, 400'000)) {
      updated_hosts_.push_back(host.get());
    } else {
      hide_usual_names(*host);
    }
  }
  for (int left = happens(sim_.random, 300'000) ? 2 : 1; left > 0; --left) {
    users_.push_back(
        std::make_unique<Reconfigurer>(sim_.add_host(addresses_of(members_)), *fleet_,
                                       [this](const Fleet::Servers& list) { announce(list); }));
  }
  if (sim_.plant == Plant::none && happens(sim_.random, 250'000)) {
    users_.push_back(std::make_unique<EpochRaiser>(
        sim_.add_host(addresses_of(members_)), [this] { return addresses_of(fleet_->members()); }));
  }
  if (sim_.scenario.retires) {
    users_.push_back(std::make_unique<Retirer>(sim_.add_host(addresses_of(members_))));
  }
  Host& latecomer = sim_.add_host(list_for_host());
  hide_usual_names(latecomer);
  const auto others_are_served = [this] {
    return std::all_of(users_.begin(), users_.end() - 1,
                       [](const auto& user) { return user->is_satisfied(); });
  };
  users_.push_back(
      std::make_unique<MembershipAudit>(latecomer, *fleet_, *idle_locks_, others_are_served));
}

// A host that has its own name for a server cannot use the name that the operators record.
void MembershipWorld::hide_usual_names(Host& host) {
  const std::vector<std::string> listed = shown_names(host.context().config);
  for (const Server* server : members_) {
    if (std::ranges::count(listed, server->address()) == 0) {
      host.unreachable.insert(server->address());
    }
  }
}

void MembershipWorld::announce(const Fleet::Servers& list) {
  for (Host* host : updated_hosts_) {
    sim_.after(between(sim_.random, Nanoseconds(1), sim_.scenario.lease),
               [host, addresses = addresses_of(list)] { host->configure(addresses); });
  }
  // A partition right after a change tests the leases that have just followed the group.
  if (sim_.scenario.cut_every.count() != 0) {
    const std::size_t host = sim_.random.below(sim_.scenario.clients) % sim_.hosts.size();
    sim_.after(between(sim_.random, Nanoseconds(1), sim_.scenario.lease / 2),
               [this, host, list] { cut_off(sim_, host, list); });
  }
}

// Clients back off while they complete a change or search for a member, and the audit follows.
Nanoseconds MembershipWorld::progress_bound() const {
  return World::progress_bound() + std::chrono::minutes(4);
}

}  // namespace dexlock::sim
