#include "sim/users/retirer.hpp"

#include <algorithm>
#include <chrono>

#include "client/engine/former_members.hpp"
#include "protocol/record/quorum.hpp"
#include "sim/runtime/server.hpp"

namespace dexlock::sim {

Retirer::Retirer(Host& host) : User(host), next_round_(within(sim_.scenario.lease)) {
  const ServerType kind = sim_.servers.front()->kind();
  sim_.add_server(kind).create_store();
  Server& stranger = sim_.add_server(kind);
  stranger.create_store();
  const Group other{.id = "stranger", .members = {stranger.identity().incarnation}};
  for (const auto step : {GroupStep::Kind::propose, GroupStep::Kind::activate}) {
    static_cast<void>(stranger.change_group({.kind = step, .group = other}));
  }
}

std::optional<Nanoseconds> Retirer::own_timer() const {
  return process_ || rounds_left_ == 0 ? std::nullopt
                                       : std::optional(std::max(next_round_, sim_.now()));
}

void Retirer::on_own_timer() {
  next_round_ = within(sim_.scenario.lease);
  adopt(host_.spawn());
  process_->run([this, &process = *process_] { visit_all(process); });
}

void Retirer::visit_all(Process& process) {
  const ServerIdentity witness = sim_.servers[sim_.random.below(sim_.servers.size())]->identity();
  if (!witness.proposed || witness.proposed->epoch == Epoch{1}) {
    return;
  }
  --rounds_left_;
  for (std::size_t index = 0; index < sim_.servers.size() && process.alive(); ++index) {
    visit(process, *sim_.servers[index], witness);
  }
}

void Retirer::visit(Process& process, const Server& target, const ServerIdentity& witness) {
  const ServerIdentity before = target.identity();
  // The handshake describes the store at some time between the start of the visit and the step.
  process.on_group_step = [&](const GroupStep& step) {
    const std::string why = objection(before, step.group);
    if (!why.empty() && why == objection(target.identity(), step.group)) {
      sim_.findings.add(sim_.now(), "membership", "a client retires " + target.name() + why);
    }
  };
  const Config config = host_.context_for({target.address()}).config;
  FormerMembers former(process, config);
  former.visit(config.servers.front(), witness, FormerMembers::Purpose::retire);
  for (const auto stage : {FormerMembers::Stage::connecting, FormerMembers::Stage::retiring}) {
    former.wait_while(stage, process.steady_now() + std::chrono::seconds(1));
  }
  process.on_group_step = nullptr;

  const FormerMembers::Stage stage = former.visits().begin()->second.stage;
  if (stage == FormerMembers::Stage::retired) {
    sim_.counts.add(Seen::retirements);
  }
  const ServerIdentity& after = target.identity();
  if ((stage == FormerMembers::Stage::retired || stage == FormerMembers::Stage::harmless ||
       stage == FormerMembers::Stage::rival) &&
      witness.active && before.active && after.active && before.proposed == after.proposed &&
      objection(after, *witness.proposed).empty()) {
    sim_.findings.add(sim_.now(), "membership", target.name() + " still votes after a visit");
  }
}

// Returns why the store must not be retired into `later`, or an empty string.
std::string Retirer::objection(const ServerIdentity& store, const Group& later) const {
  if (!store.proposed) {
    return ", whose store is empty";
  }
  if (store.proposed->id != later.id) {
    return ", which belongs to another group";
  }
  if (std::ranges::count(later.members, store.incarnation) > 0) {
    return ", which is a member";
  }
  if (store.proposed->epoch >= later.epoch) {
    return ", which is not in an earlier epoch";
  }
  std::size_t entered = later.members.size();
  for (const auto& server : sim_.servers) {
    const ServerIdentity& one = server->identity();
    if (std::ranges::count(later.members, one.incarnation) > 0 &&
        (!one.proposed || one.proposed->epoch < later.epoch)) {
      --entered;
    }
  }
  return entered < majority(later.members.size()) ? " before a majority has entered" : "";
}

}  // namespace dexlock::sim
