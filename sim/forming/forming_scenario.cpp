#include "sim/forming/forming_scenario.hpp"

#include <algorithm>
#include <array>

#include "lock/random.hpp"
#include "sim/base/draw.hpp"

namespace dexlock::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::uint64_t kOneIn = 10;
constexpr std::uint64_t kWhich = 9;

bool coin(Random& random) { return happens(random, 500'000); }

Nanoseconds every(Random& random) {
  return coin(random) ? Nanoseconds(0) : between(random, milliseconds(100), seconds(20));
}

void calm_down(FormingScenario& scenario) {
  scenario.slow_message = scenario.lose = scenario.crash_in_write = scenario.forgetful = 0;
  scenario.wipe_every = scenario.crash_every = scenario.kill_every = Nanoseconds(0);
}

void prepare_for(Plant plant, FormingScenario& scenario) {
  scenario.listed = std::max<std::size_t>(scenario.listed, 3);
  scenario.wipe_every = milliseconds(300);
  scenario.kill_every = milliseconds(500);
  if (plant == Plant::proposal_replaced) {
    scenario.shifted = 1;
  } else if (plant == Plant::group_memory_ignored || plant == Plant::wiped_member_votes) {
    scenario.shifted = 0;
    scenario.forgetful = 0;
  }
}

}  // namespace

bool is_forming_seed(std::uint64_t seed, const MixLimits& limits) {
  if (limits.plant != Plant::none) {
    return is_forming_plant(limits.plant);
  }
  if (limits.etcd || limits.only_brief) {
    return false;
  }
  return limits.only_forming || seed % kOneIn == kWhich;
}

FormingScenario draw_forming_mix(std::uint64_t seed, const MixLimits& limits) {
  Random random(seed * 0x9E3779B97F4A7C15U + 2);
  FormingScenario scenario;
  scenario.listed = std::array<std::size_t, 6>{3, 3, 3, 5, 1, 7}[random.below(6)];
  scenario.clients = between(random, 1U, 6U);
  if (limits.servers != 0) {
    scenario.listed = limits.servers;
  }
  if (limits.clients != 0) {
    scenario.clients = std::min<std::size_t>(limits.clients, 8);
  }
  scenario.shifted =
      coin(random) ? 0 : between(random, 1U, static_cast<std::uint32_t>(scenario.listed));
  scenario.faulty = between(random, seconds(2), seconds(60));
  scenario.begin_max = coin(random) ? milliseconds(5) : seconds(5);
  scenario.delay_max = between(random, std::chrono::microseconds(100), milliseconds(100));
  scenario.slow_message = coin(random) ? 0 : between(random, 1U, 200'000U);
  scenario.slow_max = between(random, milliseconds(100), seconds(10));
  scenario.lose = coin(random) ? 0 : between(random, 1U, 300'000U);
  scenario.patience = between(random, milliseconds(500), seconds(5));
  scenario.poll = between(random, milliseconds(100), seconds(1));
  scenario.wipe_every = every(random);
  scenario.crash_every = every(random);
  scenario.kill_every = every(random);
  scenario.down_max = between(random, milliseconds(10), seconds(10));
  scenario.crash_in_write = coin(random) ? 0 : between(random, 1U, 200'000U);
  scenario.forgetful = coin(random) ? 0 : between(random, 1U, 1'000'000U);
  scenario.only_judge = limits.only_judge;
  if (limits.calm) {
    calm_down(scenario);
  }
  if (limits.plant != Plant::none) {
    prepare_for(limits.plant, scenario);
  }
  return scenario;
}

std::string forming_scenario_text(const FormingScenario& scenario) {
  const auto field = [](const char* name, auto value) {
    return ' ' + std::string(name) + '=' + std::to_string(value);
  };
  const auto span = [](const char* name, Nanoseconds value) {
    return ' ' + std::string(name) + '=' +
           (value.count() == 0 ? "never" : std::to_string(value.count() / 1'000'000) + "ms");
  };
  return "a forming world:" + field("listed", scenario.listed) +
         field("shifted", scenario.shifted) + field("clients", scenario.clients) +
         span("faulty", scenario.faulty) + span("begin", scenario.begin_max) +
         span("delay", scenario.delay_max) + field("slow", scenario.slow_message) +
         span("slow_max", scenario.slow_max) + field("lose", scenario.lose) +
         span("patience", scenario.patience) + span("poll", scenario.poll) +
         span("wipe", scenario.wipe_every) + span("crash", scenario.crash_every) +
         span("kill", scenario.kill_every) + field("crash_in_write", scenario.crash_in_write) +
         field("forgetful", scenario.forgetful);
}

}  // namespace dexlock::sim
