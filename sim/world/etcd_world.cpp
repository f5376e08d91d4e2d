#include "sim/world/etcd_world.hpp"

#include <memory>
#include <utility>

#include "client/backends/etcd/rules/etcd_group.hpp"
#include "client/backends/etcd/rules/etcd_sight.hpp"
#include "client/engine/cluster.hpp"
#include "protocol/wire/durable_text.hpp"
#include "sim/etcd/etcd_service.hpp"
#include "sim/etcd/restore_check.hpp"
#include "sim/users/epoch_raiser.hpp"

namespace dexlock::sim {
namespace {

// This long after an operator has removed a record, its holders have certainly stopped.
Nanoseconds orphans_stop_within(const Scenario& scenario) {
  return Nanoseconds(scenario.lease + scenario.stop) * scenario.lease_times_max * 2;
}

}  // namespace

void EtcdWorld::add_servers() {
  sim_.link_makers[find_backend("etcd")] = [this](Process& process, const Config& config,
                                                  std::size_t server, Link::Handlers handlers,
                                                  const ServerLinkUse& use) {
    return make_checked_etcd_link(process, cluster_, config.servers[server], std::move(handlers),
                                  use);
  };
  if (sim_.scenario.brief) {  // The `idle` checker would count the time that forming a group takes.
    const EtcdGroup group{.incarnation = "preformed",
                          .cluster = cluster_text(kEtcdClusterId),
                          .group = Group{group_digest("preformed\n"), Epoch{1}, {"preformed"}},
                          .active = true};
    const EtcdPut put{.key = std::string(kEtcdPrefix) + "group", .value = etcd_group_text(group)};
    static_cast<void>(cluster_.store().transact({.puts = {put}}));
  }
}

void EtcdWorld::add_users() {
  World::add_users();
  // A raise interrupts handovers, which the checkers of calm and brief runs would report.
  if (sim_.plant == Plant::none && !sim_.scenario.calm && !sim_.scenario.brief &&
      happens(sim_.random, 300'000)) {
    users_.push_back(std::make_unique<EpochRaiser>(sim_.add_host(list_for_host())));
  }
}

std::vector<std::string> EtcdWorld::list_for_host() {
  const std::size_t first = sim_.random.below(places());
  std::string entry = "etcd://";
  for (std::size_t i = 0; i < places(); ++i) {
    entry += (i == 0 ? "" : ",") + etcd_endpoint((first + i) % places());
  }
  return {entry};
}

void EtcdWorld::plan_server_faults() {
  const Scenario& scenario = sim_.scenario;
  repeat(scenario.machine_crash_every, [this] { cluster_.crash(sim_.random.below(places())); });
  repeat(scenario.process_restart_every, [this] { cluster_.elect_leader(); });
  repeat(scenario.full_every, [this] { cluster_.raise_alarm(); });
  repeat(scenario.reset_every, [this] { cluster_.break_streams(); });
  repeat(scenario.restore_every, [this] { restore(); });
  repeat(scenario.remove_every, [this] { remove_keys(); });
}

// The first call takes the snapshot, and the second one restores it.
void EtcdWorld::restore() {
  EtcdStore& store = cluster_.store();
  if (!store.has_group() || store.was_restored()) {
    return;
  }
  if (!store.has_snapshot()) {
    store.take_snapshot();
    return;
  }
  cluster_.restore();
  // Clients that cannot detect the restore have no guarantees, so the other checkers do not apply.
  sim_.findings.hear_only("restored");
  sim_.ends_at = sim_.now() + Nanoseconds(sim_.scenario.lease) * 3;
}

// An operator removes either the record or the heartbeats. Removing both would admit a second
// holder, so the heartbeats of a removed record stay until its holders have stopped.
void EtcdWorld::remove_keys() {
  const EtcdKeys keys{std::string(kEtcdPrefix), kLockName};
  const EtcdRange record{.key = keys.record()};
  const auto found = cluster_.store().read(record);
  if (found.empty() || cluster_.store().read(keys.beats()).size() <
                           parse_durable(found.front().value).value().value->holders.size()) {
    return;
  }
  if (sim_.plant == Plant::none && happens(sim_.random, 500'000)) {
    cluster_.remove(keys.beats());
    return;
  }
  sim_.counts.add(Seen::etcd_records_removed);
  cluster_.remove(record);
  sim_.after(orphans_stop_within(sim_.scenario), [this, keys, record, removal = ++removals_] {
    if (removal == removals_ && cluster_.store().read(record).empty()) {
      cluster_.remove(keys.beats());
    }
  });
}

Nanoseconds EtcdWorld::progress_bound() const {
  const bool removes = sim_.scenario.remove_every.count() != 0;
  return World::progress_bound() + (removes ? orphans_stop_within(sim_.scenario) : Nanoseconds(0));
}

}  // namespace dexlock::sim
