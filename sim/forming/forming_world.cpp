#include "sim/forming/forming_world.hpp"

#include <algorithm>
#include <utility>

#include "lock/quorum.hpp"

namespace dexlock::sim {
namespace {

// From the end of the faults: what is under way comes to its end, then a process that began before
// finds out, and another one settles it.
Nanoseconds bound(const FormingScenario& scenario) {
  return 6 * (scenario.patience + scenario.poll * 10 + scenario.slow_max + scenario.down_max) +
         std::chrono::seconds(5);
}

}  // namespace

FormingWorld::FormingWorld(const FormingScenario& scenario, std::uint64_t seed, Plant plant,
                           bool tracing)
    : scenario_(scenario), context_(scenario_, plant, seed, tracing) {
  for (std::size_t i = 0; i < scenario_.servers(); ++i) {
    servers_.push_back(std::make_unique<FormingServer>(i, context_));
  }
  for (std::size_t i = 0; i < scenario_.clients; ++i) {
    const std::size_t first = i % 2 == 0 ? 0 : scenario_.shifted;
    std::vector<FormingServer*> list;
    for (std::size_t s = first; s < first + scenario_.listed; ++s) {
      list.push_back(servers_[s].get());
    }
    clients_.push_back(std::make_unique<FormingClient>(i, std::move(list), context_));
    context_.after(between(context_.random, Nanoseconds(0), scenario_.begin_max),
                   [client = clients_.back().get()] { client->start(); });
  }
}

RunReport FormingWorld::run() {
  repeat(scenario_.wipe_every, &FormingWorld::wipe);
  repeat(scenario_.crash_every, &FormingWorld::crash);
  repeat(scenario_.kill_every, &FormingWorld::kill);
  context_.after(scenario_.faulty, [this] { heal(); });
  const Nanoseconds deadline = scenario_.faulty + bound(scenario_);
  const auto all_settled = [this] {
    return context_.healed &&
           std::ranges::all_of(clients_, [this](const auto& c) { return settled(*c); });
  };
  while (!context_.findings.first() && !all_settled()) {
    INVARIANT(!context_.schedule.empty());
    const SimEvent event = context_.schedule.take();
    if (event.at > deadline) {
      break;
    }
    context_.log.mix(static_cast<std::uint64_t>(event.at.count()));
    if (auto action = std::exchange(context_.actions[event.what], nullptr)) {
      action();
    }
  }
  judge_end();
  context_.counts.add(Seen::events, context_.schedule.done());
  context_.counts.add(Seen::forming_runs);
  context_.counts.add(Seen::groups_active, context_.judge.active_groups());
  return RunReport{
      .finding = context_.findings.first(),
      .counts = context_.counts,
      .hash = context_.log.hash(),
      .last_draw = context_.random.next(),
      .simulated = context_.now(),
      .healed_in = context_.healed ? context_.now() - scenario_.faulty : Nanoseconds(0),
      .bound = bound(scenario_),
      .trace = {context_.log.lines().begin(), context_.log.lines().end()}};
}

void FormingWorld::repeat(Nanoseconds mean, void (FormingWorld::*strike)()) {
  if (mean.count() == 0) {
    return;
  }
  context_.after(between(context_.random, Nanoseconds(1000), 2 * mean), [this, mean, strike] {
    if (!context_.healed) {
      (this->*strike)();
      repeat(mean, strike);
    }
  });
}

void FormingWorld::wipe() { servers_[context_.random.below(servers_.size())]->wipe(); }

void FormingWorld::crash() {
  const std::size_t index = context_.random.below(servers_.size());
  FormingServer& server = *servers_[index];
  if (!server.up()) {
    return;
  }
  context_.counts.add(Seen::machine_crashes);
  context_.note("s" + std::to_string(index), "crashes");
  server.set_up(false);
  context_.after(between(context_.random, Nanoseconds(1), scenario_.down_max),
                 [&server] { server.set_up(true); });
}

void FormingWorld::kill() { clients_[context_.random.below(clients_.size())]->kill(); }

void FormingWorld::heal() {
  context_.note("everything", "heals");
  context_.healed = true;
  for (auto& server : servers_) {
    server->set_up(true);
  }
  for (auto& client : clients_) {
    client->heal();
  }
}

FormingWorld::Due FormingWorld::due(const FormingClient& client) const {
  std::optional<Group> active;
  std::size_t members = 0;
  bool conflict = false;
  std::vector<std::string> incarnations;
  for (const FormingServer* server : client.list()) {
    incarnations.push_back(server->incarnation());
    if (server->active()) {
      conflict = conflict || (active && *active != *server->proposed());
      active = server->proposed();
    }
  }
  std::ranges::sort(incarnations);
  for (const FormingServer* server : client.list()) {
    const auto& proposed = server->proposed();
    const bool foreign =
        proposed && (active ? *proposed != *active : proposed->members != incarnations);
    conflict = conflict || foreign;
    members += active && proposed == active ? 1U : 0U;
  }
  const bool unlike = active && active->members.size() != client.list().size();
  const bool memory = client.remembered() && (!active || *client.remembered() != active->id);
  if (conflict || unlike || memory) {
    return Due::refused;
  }
  if (active) {
    return members >= majority(client.list().size()) ? Due::served : Due::reported;
  }
  return scenario_.shifted == 0 ? Due::served : Due::open;
}

bool FormingWorld::settled(const FormingClient& client) const {
  switch (due(client)) {
    case Due::served:
      return client.served();
    case Due::refused:
      // Or it found what it says, or a majority, before the rest came to be.
      return client.refused() || client.reported() || client.served();
    case Due::reported:
      return client.reported();
    case Due::open:
      break;
  }
  return false;
}

// Whatever was wrong is settled or said.
void FormingWorld::judge_end() {
  for (const auto& client : clients_) {
    if (!settled(*client)) {
      const Due what = due(*client);
      context_.findings.add(context_.now(), "forming",
                            std::string("healed, and this client should have been ") +
                                (what == Due::served    ? "served"
                                 : what == Due::refused ? "told that its list cannot be used"
                                                        : "told what is wrong, or served") +
                                ": " + client->describe());
    }
  }
}

}  // namespace dexlock::sim
