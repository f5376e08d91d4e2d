#include "sim/world/etcd_scenario.hpp"

#include <algorithm>
#include <array>

#include "base/random.hpp"
#include "sim/base/draw.hpp"

namespace dexlock::sim {
namespace {

using std::chrono::milliseconds;

constexpr std::array<std::size_t, 4> kMemberCounts{3, 3, 1, 5};
constexpr std::uint64_t kLateOneIn = 8;
constexpr std::uint64_t kRestoredOneIn = 8;
constexpr std::uint64_t kRemovedOneIn = 8;

// Calls take as long as the observation before an eviction.
void let_calls_be_late(Scenario& scenario) {
  scenario.slow_message = 350'000;
  scenario.slow_max = Nanoseconds(scenario.lease) * 2;
}

// Heartbeats and evictions that are, and little else.
void need_late_calls(Scenario& scenario) {
  calm_down(scenario);
  scenario.calm = false;
  let_calls_be_late(scenario);
  scenario.once_share = 0;
  scenario.stop = milliseconds(0);
  scenario.lease_times_max = 1;
  scenario.kill_every = Nanoseconds(scenario.lease);
  scenario.hold_max = Nanoseconds(scenario.lease) * 8;
  scenario.think_max = Nanoseconds(scenario.lease) / 4;
}

// Some come to wait while the lock is given up and others find it free.
void need_latecomers(Scenario& scenario) {
  calm_down(scenario);
  scenario.fast_ballots = scenario.queues = true;
  scenario.sticky_promises = false;
  scenario.once_share = 0;
  scenario.clients = 8;
  scenario.stop = milliseconds(0);
  scenario.patience_max = std::chrono::seconds(100'000);
  scenario.hold_max = scenario.delay_max * 8;
  scenario.think_max = scenario.delay_max * 16;
}

void prepare_etcd_for(Plant plant, Scenario& scenario) {
  switch (plant) {
    case Plant::etcd_beat_unguarded:
    case Plant::etcd_evict_unguarded:
    case Plant::etcd_beat_goes_back:
      need_late_calls(scenario);
      break;
    case Plant::etcd_fast_unguarded:
      need_latecomers(scenario);
      break;
    case Plant::etcd_lost_taken_for_done:
    case Plant::etcd_sent_again:
      scenario.lose_request = scenario.lose_reply = 100'000;
      break;
    case Plant::etcd_count_begins_anew:
      scenario.remove_every = Nanoseconds(scenario.lease) * 2;
      break;
    case Plant::etcd_restored_served:
      scenario.restore_every = Nanoseconds(scenario.lease) * 2;
      break;
    default:
      break;
  }
}

}  // namespace

void draw_etcd(Scenario& scenario, std::uint64_t seed, Plant plant) {
  Random random(seed + 4);
  scenario.servers = 1;
  scenario.queues = true;
  scenario.reconfigure_every = Nanoseconds(0);
  scenario.tear_record = 0;
  scenario.members = kMemberCounts[random.below(kMemberCounts.size())];
  scenario.commit_max = between(random, std::chrono::microseconds(100), scenario.lease / 100);
  if (scenario.calm) {  // The `queue` and `idle` checkers allow only for the network's delays.
    scenario.commit_max = std::min(scenario.commit_max, scenario.delay_max);
  }
  scenario.election_max = between(random, milliseconds(10), Nanoseconds(scenario.lease));
  if (random.below(kLateOneIn) == 0 && !scenario.calm) {
    let_calls_be_late(scenario);
  }
  const bool restored = random.below(kRestoredOneIn) == 0;
  if (restored && !scenario.calm && plant == Plant::none) {
    scenario.restore_every = 2 * scenario.lease;
  }
  const bool removed = random.below(kRemovedOneIn) == 0;
  if (removed && !scenario.calm && plant == Plant::none) {
    scenario.remove_every = 3 * scenario.lease;
    // A removed record takes its finished jobs, its freeze and its value with it.
    scenario.jobs = scenario.freezes = false;
    scenario.store_share = 0;
  }
  scenario.idle = std::chrono::ceil<std::chrono::seconds>(
      between(random, Nanoseconds(scenario.lease), Nanoseconds(scenario.lease) * 30));
  prepare_etcd_for(plant, scenario);
}

std::string etcd_text(const Scenario& scenario) {
  const auto span = [](const char* name, Nanoseconds value) {
    return ' ' + std::string(name) + '=' +
           (value.count() == 0 ? "never" : std::to_string(value.count() / 1'000'000) + "ms");
  };
  return "etcd members=" + std::to_string(scenario.members) + span("commit", scenario.commit_max) +
         span("election", scenario.election_max) + span("restore", scenario.restore_every) +
         span("remove", scenario.remove_every) + span("idle", scenario.idle);
}

}  // namespace dexlock::sim
