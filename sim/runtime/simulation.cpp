#include "sim/runtime/simulation.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/engine/cluster.hpp"
#include "sim/runtime/host.hpp"
#include "sim/runtime/server.hpp"

namespace dexlock::sim {

Simulation::Simulation(Scenario the_scenario, Plant the_plant, std::uint64_t seed, bool tracing)
    : scenario(std::move(the_scenario)),
      plant(the_plant),
      random(seed),
      log(tracing),
      checkers(scenario, schedule, counts, findings),
      network(*this) {
  findings.hear_only(scenario.only_judge);
}

Simulation::~Simulation() { end_processes(); }

void Simulation::end_processes() {
  for (const auto& host : hosts) {
    host->end_processes();
  }
}

Server& Simulation::add_server(ServerType kind) {
  return *servers.emplace_back(std::make_unique<Server>(*this, servers.size(), kind));
}

Host& Simulation::add_host(const std::vector<std::string>& addresses) {
  return *hosts.emplace_back(std::make_unique<Host>(*this, hosts.size(), addresses));
}

Group Simulation::form_group(const std::vector<Server*>& members) {
  Group group;
  for (Server* server : members) {
    server->create_store();
    group.members.push_back(server->identity().incarnation);
  }
  std::ranges::sort(group.members);
  std::string text;
  for (const std::string& member : group.members) {
    text += member + '\n';
  }
  group.id = group_digest(text);
  for (const auto kind : {GroupStep::Kind::propose, GroupStep::Kind::activate}) {
    for (Server* server : members) {
      INVARIANT(server->change_group({.kind = kind, .group = group}).has_value());
    }
  }
  return group;
}

void Simulation::repair_later(Nanoseconds longest, Action repair) {
  repairs_.push_back(std::move(repair));
  after(between(random, std::chrono::milliseconds(1), longest),
        [this, which = repairs_.size() - 1] {
          if (const Action due = std::exchange(repairs_[which], nullptr)) {
            due();
          }
        });
}

void Simulation::heal() {
  trace([] { return "everything heals"; });
  healed = true;
  // A repair may add another one.
  for (std::size_t which = 0; which < repairs_.size(); ++which) {  // NOLINT(modernize-loop-convert)
    if (const Action due = std::exchange(repairs_[which], nullptr)) {
      due();
    }
  }
}

bool Simulation::step(Nanoseconds limit) {
  INVARIANT(!is_in_event_);  // Code that blocks inside an event needs Process::run().
  is_in_event_ = true;
  const bool ran = schedule.run_next(limit);
  is_in_event_ = false;
  log.mix(static_cast<std::uint64_t>(now().count()));
  count_activity();
  return ran;
}

void Simulation::count_activity() {
  constexpr std::uint32_t kMost = 200'000;
  activity_ = now() == active_at_ ? activity_ + 1 : 0;
  active_at_ = now();
  if (activity_ == kMost) {
    findings.add(now(), "progress", "time stands still, because a process wakes without end");
  }
}

}  // namespace dexlock::sim
