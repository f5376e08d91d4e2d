// The faults of a random run: when they strike, and how they are repaired.
#include <utility>

#include "sim/runtime/server.hpp"
#include "sim/world/world.hpp"

namespace dexlock::sim {

void World::repeat(Nanoseconds mean, Action strike) {
  if (mean.count() == 0) {
    return;
  }
  sim_.after(between(sim_.random, Nanoseconds(1000), 2 * mean),
             [this, mean, strike = std::move(strike)] {
               if (!sim_.healed) {
                 strike();
                 repeat(mean, strike);
               }
             });
}

Server& World::any_server() {
  return *sim_.servers[sim_.scenario.absences ? 0 : sim_.random.below(sim_.servers.size())];
}

void World::plan_server_faults() {
  const Scenario& scenario = sim_.scenario;
  repeat(scenario.machine_crash_every, [this] { interrupt_server(true); });
  repeat(scenario.process_restart_every, [this] { interrupt_server(false); });
  if (sim_.plant == Plant::none || sim_.plant == Plant::remount_unnoticed) {
    repeat(3 * scenario.machine_crash_every, [this] { any_server().write_back(); });
    repeat(3 * scenario.machine_crash_every, [this] {
      if (Server& server = any_server(); server.is_up()) {
        server.remount();
        sim_.repair_later(sim_.scenario.down_max, [&server] { server.start(); });
      }
    });
  }
  if (sim_.plant == Plant::none) {
    repeat(3 * scenario.machine_crash_every, [this] { any_server().damage_somewhere(); });
  }
  repeat(scenario.full_every, [this] {
    Server& server = any_server();
    server.set_full(true);
    sim_.repair_later(sim_.scenario.down_max, [&server] { server.set_full(false); });
  });
  repeat(scenario.hang_every, [this] {
    Server& server = any_server();
    sim_.counts.add(Seen::hangs);
    server.set_hung(true);
    sim_.repair_later(2 * sim_.scenario.down_max, [&server] { server.set_hung(false); });
  });
  repeat(scenario.reset_every, [this] {
    sim_.counts.add(Seen::resets);
    any_server().reset_connections();
  });
  repeat(scenario.wipe_every, [this] {
    if (Server& server = any_server(); sim_.scenario.forming || server.is_dispensable()) {
      server.wipe();
    }
  });
}

void World::interrupt_server(bool machine) {
  Server& server = any_server();
  if (server.is_up()) {
    machine ? server.crash() : server.stop();
    sim_.repair_later(sim_.scenario.down_max, [&server] { server.start(); });
  }
}

void World::plan_client_faults() {
  const Scenario& scenario = sim_.scenario;
  repeat(scenario.cut_every, [this] { cut_somewhere(); });
  repeat(scenario.kill_every, [this] { any_user().kill(); });
  repeat(scenario.reboot_every, [this] { any_host().reboot(); });
  repeat(scenario.pause_every, [this] {
    if (User& user = any_user(); !user.is_paused()) {
      user.pause(happens(sim_.random, sim_.scenario.work_through_pause));
      sim_.repair_later(sim_.scenario.pause_max, [&user] { user.resume(); });
    }
  });
  repeat(scenario.suspend_every, [this] {
    Host& host = any_host();
    host.suspend();
    sim_.repair_later(sim_.scenario.pause_max, [&host] { host.resume(); });
  });
  if (scenario.clocks == ClockFaults::slew || scenario.clocks == ClockFaults::unbounded) {
    repeat(scenario.lease, [this] { any_host().slew(); });
  }
}

// Cuts one host from some servers, one server from some hosts, or a random share of all routes. The
// cut affects one direction or both.
void World::cut_somewhere() {
  sim_.counts.add(Seen::cuts);
  const std::uint64_t shape = sim_.random.below(3);
  const std::size_t host = sim_.random.below(sim_.hosts.size());
  const std::size_t place = sim_.random.below(places());
  const std::uint64_t ways = sim_.random.below(3);
  const std::uint32_t share = between(sim_.random, 300'000U, 1'000'000U);
  struct Cut {
    std::size_t host;
    std::size_t place;
    Direction direction;
  };
  std::vector<Cut> cuts;
  for (std::size_t from = 0; from < sim_.hosts.size(); ++from) {
    for (std::size_t to = 0; to < places(); ++to) {
      const bool is_meant = shape == 0 ? from == host : shape != 1 || to == place;
      if (!is_meant || !happens(sim_.random, shape == 2 ? share / 2 : share)) {
        continue;
      }
      if (ways != 0) {
        cuts.push_back({from, to, Direction::to_server});
      }
      if (ways != 1) {
        cuts.push_back({from, to, Direction::to_client});
      }
    }
  }
  for (const Cut& cut : cuts) {
    sim_.network.cut(cut.host, cut.place, cut.direction);
  }
  sim_.repair_later(sim_.scenario.cut_max, [this, cuts] {
    for (const Cut& cut : cuts) {
      sim_.network.mend(cut.host, cut.place, cut.direction);
    }
  });
}

}  // namespace dexlock::sim
