#include "sim/world/forming_world.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "sim/runtime/server.hpp"
#include "sim/users/forming_user.hpp"

namespace dexlock::sim {

bool is_forming_seed(std::uint64_t seed, const MixLimits& limits) {
  if (limits.plant != Plant::none) {
    return is_forming_plant(limits.plant);
  }
  if (limits.has_external_store() || limits.only_brief || limits.only_absences ||
      limits.only_jobs || limits.only_membership || limits.only_pruning) {
    return false;
  }
  return limits.only_forming || seed % 10 == 9;
}

Scenario draw_forming_mix(std::uint64_t seed, const MixLimits& limits) {
  using std::chrono::milliseconds;
  using std::chrono::seconds;
  Random random(seed * 0x9E3779B97F4A7C15U + 2);
  const auto coin = [&] { return happens(random, 500'000); };
  const auto chance = [&](std::uint32_t most) { return coin() ? 0 : between(random, 1U, most); };
  const auto every = [&] {
    return coin() ? Nanoseconds(0) : between(random, milliseconds(100), seconds(10));
  };
  Scenario scenario;
  scenario.forming = true;
  scenario.servers = std::array<std::size_t, 6>{3, 3, 3, 5, 1, 7}[random.below(6)];
  scenario.clients = between(random, 1U, 6U);
  scenario.servers = limits.servers != 0 ? limits.servers : scenario.servers;
  scenario.clients =
      limits.clients != 0 ? std::min<std::size_t>(limits.clients, 8) : scenario.clients;
  scenario.shifted = chance(static_cast<std::uint32_t>(scenario.servers));
  scenario.faulty = between(random, seconds(1), seconds(15));
  scenario.events_max /= 2;
  scenario.queues = coin();
  scenario.ordered = true;
  scenario.text = coin();
  scenario.think_max = coin() ? milliseconds(5) : seconds(3);
  scenario.delay_max = between(random, scenario.delay_min, milliseconds(100));
  scenario.slow_message = chance(200'000);
  scenario.slow_max = between(random, milliseconds(100), seconds(10));
  scenario.lose_request = chance(1'000'000);
  scenario.told_unreachable = chance(1'000'000);
  scenario.wipe_every = every();
  scenario.machine_crash_every = every();
  scenario.kill_every = every();
  scenario.cut_every = every();
  scenario.kill_in_output = chance(100'000);
  scenario.down_max = scenario.cut_max = between(random, milliseconds(10), seconds(10));
  scenario.crash_in_write = chance(200'000);
  scenario.lose_file = chance(1'000'000);
  scenario.only_judge = limits.only_judge;
  if (limits.calm) {
    calm_down(scenario);
  }
  if (limits.plant != Plant::none) {
    scenario.servers = std::max<std::size_t>(scenario.servers, 3);
    scenario.wipe_every = milliseconds(300);
    scenario.kill_every = milliseconds(500);
  }
  if (limits.plant == Plant::proposal_replaced) {
    scenario.shifted = 1;
  } else if (limits.plant == Plant::group_memory_ignored ||
             limits.plant == Plant::wiped_member_votes) {
    scenario.shifted = scenario.lose_file = 0;
  }
  return scenario;
}

void FormingWorld::add_servers() {
  sim_.counts.add(Seen::forming_runs);
  for (std::size_t i = 0; i < sim_.scenario.servers + sim_.scenario.shifted; ++i) {
    members_.push_back(&sim_.add_server(draw_server_kind()));
  }
}

void FormingWorld::add_users() {
  const Scenario& scenario = sim_.scenario;
  for (std::size_t i = 0; i < scenario.clients; ++i) {
    const auto first = members_.begin() + static_cast<std::ptrdiff_t>(i % 2 * scenario.shifted);
    std::vector<Server*> list(first, first + static_cast<std::ptrdiff_t>(scenario.servers));
    for (std::size_t left = list.size(); left > 1; --left) {
      std::swap(list[left - 1], list[sim_.random.below(left)]);
    }
    users_.push_back(std::make_unique<FormingUser>(sim_.add_host(addresses_of(list)), list));
  }
}

}  // namespace dexlock::sim
