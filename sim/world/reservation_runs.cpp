#include "sim/world/reservation_runs.hpp"

#include <algorithm>
#include <array>
#include <chrono>

#include "sim/world/cas_world.hpp"
#include "sim/world/crowd_world.hpp"
#include "sim/world/etcd_world.hpp"
#include "sim/world/membership_world.hpp"
#include "sim/world/migration_world.hpp"
#include "sim/world/pruning_scenario.hpp"
#include "sim/world/scenario_shapes.hpp"

namespace dexlock::sim {
namespace {

// External stores support only the first three, and crowds.
enum class Setting {
  plain,
  deploys,
  jobs,
  pruning,
  membership,
  migration,
  freezes,
  pauses,
  crowd,
  namesake
};

struct ReservationMix {
  Setting setting = Setting::plain;
  Scenario scenario;
};

Setting draw_setting(std::uint64_t seed, Random& random, const MixLimits& limits) {
  if (limits.plant != Plant::none) {
    return limits.plant == Plant::latest_stops_holder ? Setting::deploys : Setting::plain;
  }
  if (limits.only_migration) {
    return Setting::migration;
  }
  constexpr std::array kSettings{Setting::plain,     Setting::plain,   Setting::deploys,
                                 Setting::jobs,      Setting::pruning, Setting::membership,
                                 Setting::migration, Setting::freezes, Setting::pauses};
  const Setting drawn = kSettings[random.below(limits.has_external_store() ? 4 : kSettings.size())];
  if (drawn == Setting::deploys) {
    return drawn;
  }
  if (seed % 11 == 3) {
    return Setting::crowd;
  }
  return seed % 33 == 7 && !limits.has_external_store() ? Setting::namesake : drawn;
}

void draw_pipelines(Scenario& scenario, Random& random) {
  if (happens(random, 200'000)) {
    scenario.modes = ModeKind::semaphore;
    scenario.capacity = between(random, 2U, 4U);
  }
  scenario.clients = std::min<std::size_t>(scenario.clients, 3);
  scenario.pipelines = between(random, 1U, scenario.modes == ModeKind::exclusive ? 2U : 3U);
  scenario.locks = happens(random, 250'000) ? 2 : 1;
  scenario.freezes = happens(random, 300'000);
  scenario.outcome_share = 700'000;
  scenario.package_share = 0;
  scenario.wall_error = happens(random, 500'000) ? scenario.lease : std::chrono::milliseconds(0);
  scenario.think_max = std::min<Nanoseconds>(scenario.think_max, scenario.lease);
  // A lost record takes its reservations with it.
  scenario.remove_every = scenario.restore_every = scenario.failover_every = Nanoseconds(0);
  scenario.dump_every = Nanoseconds(0);
}

void need_deployers(Scenario& scenario, Random& random) {
  scenario.deploys = true;
  scenario.latest_share = happens(random, 500'000) ? 1'000'000 : 500'000;
  scenario.modes = ModeKind::exclusive;
  scenario.pipelines = scenario.locks = scenario.capacity = scenario.lease_times_max = 1;
  scenario.once_share = 0;
  scenario.prunes = false;
  // The order of runs depends on clocks that roughly agree.
  scenario.wall_error = {};
  scenario.clocks = scenario.clocks == ClockFaults::slew ? ClockFaults::drift : scenario.clocks;
}

// The pipeline takes many steps during each freeze.
void need_long_freezes(Scenario& scenario) {
  without_faults(scenario);
  scenario.freezes = true;
  scenario.clients = scenario.pipelines = scenario.locks = 1;
  scenario.try_share = 1'000'000;
  scenario.hold_max = scenario.think_max = scenario.lease / 3;
}

// Holders are evicted during a pause, and release the lock when they continue.
void need_paused_jobs(Scenario& scenario) {
  without_faults(scenario);
  scenario.freezes = false;
  scenario.pipelines = scenario.locks = scenario.lease_times_max = 1;
  scenario.once_share = 0;
  scenario.stop = {};
  scenario.hold_max = scenario.lease * 2;
  scenario.pause_every = scenario.lease / 2;
  scenario.pause_max = scenario.lease * 3;
}

// A crowd fills the head of the queue, and a large one also fills the longest list in a reply.
void need_crowd(Scenario& scenario, Random& random, bool is_large) {
  scenario.modes = ModeKind::semaphore;
  scenario.capacity = between(random, 2U, 4U);
  scenario.clients = is_large ? 150U : between(random, 14U, 30U);
  scenario.pipelines = scenario.locks = scenario.lease_times_max = 1;
  scenario.freezes = scenario.prunes = false;
  scenario.queues = scenario.queues || happens(random, 700'000);
}

// Only a job that is mistaken for another `reserve` can delay a single try here.
void need_namesake(Scenario& scenario, Random& random) {
  need_crowd(scenario, random, false);
  without_faults(scenario);
  scenario.clients = 1;
  scenario.try_share = 1'000'000;
  scenario.lease = std::chrono::seconds(10);
  scenario.faulty = std::chrono::seconds(40);
  scenario.delay_min = scenario.delay_max = scenario.login_max = std::chrono::milliseconds(1);
}

template <class Base>
RunReport run_reservation_mix(const ReservationMix& mix, std::uint64_t seed, Plant plant,
                              bool tracing) {
  return mix.setting == Setting::crowd || mix.setting == Setting::namesake
             ? CrowdWorld<Base>(mix.scenario, seed, plant, tracing).run()
             : Base(mix.scenario, seed, plant, tracing).run();
}

ReservationMix draw_reservation_mix(std::uint64_t seed, const MixLimits& limits) {
  Random random(seed * 0x9E3779B97F4A7C15U + 39);
  const Setting setting = draw_setting(seed, random, limits);
  const std::uint64_t plain_seed = 32 * seed + 1;  // These seeds have no special workload.
  Scenario scenario = setting == Setting::membership ? draw_membership_mix(plain_seed, limits)
                                                     : draw_mix(plain_seed, limits);
  // A third of the runs have no faults, so that their pipelines get far.
  if (limits.plant != Plant::none || (setting != Setting::membership && happens(random, 330'000))) {
    without_faults(scenario);
  }
  draw_pipelines(scenario, random);
  if (seed % 23 == 9 && limits.plant == Plant::none) {
    scenario.clients = 14;  // Some of the usual users then wait behind the head of the queue.
  }
  if (setting == Setting::deploys) {
    need_deployers(scenario, random);
  } else if (setting == Setting::jobs) {
    need_jobs(scenario);
  } else if (setting == Setting::pruning) {
    prepare_pruning(scenario, seed);
  } else if (setting == Setting::migration) {
    prepare_migration(scenario, random);
    scenario.once_share = 0;
  } else if (setting == Setting::freezes) {
    need_long_freezes(scenario);
  } else if (setting == Setting::pauses) {
    need_paused_jobs(scenario);
  } else if (setting == Setting::crowd) {
    need_crowd(scenario, random, seed / 11 % 37 == 36);
  } else if (setting == Setting::namesake) {
    need_namesake(scenario, random);
  }
  if (limits.plant == Plant::outcome_on_saved_promise) {
    scenario.queues = false;  // Only then would a session save its promise.
  }
  scenario.clients = limits.clients != 0 ? limits.clients : scenario.clients;
  if (setting == Setting::crowd) {
    scenario.clients = std::max<std::size_t>(scenario.clients, 2);
  }
  scenario.calm = false;  // The owner of a reservation goes ahead of the queue.
  return {setting, scenario};
}

}  // namespace

bool is_reservation_seed(std::uint64_t seed, const MixLimits& limits) {
  if (limits.plant != Plant::none) {
    return is_reservation_plant(limits.plant);
  }
  const bool is_restricted = limits.has_external_store() || limits.unbounded_clocks ||
                             limits.only_forming || limits.only_brief || limits.only_absences ||
                             limits.only_jobs || limits.only_membership || limits.only_pruning;
  return limits.only_reservations || (!is_restricted && seed % 16 == 12);
}

RunReport run_reservations(std::uint64_t seed, const MixLimits& limits, bool tracing) {
  const auto [setting, scenario] = draw_reservation_mix(seed, limits);
  if (limits.etcd) {
    return run_reservation_mix<EtcdWorld>({setting, scenario}, seed, limits.plant, tracing);
  }
  if (limits.cas != CasFlavor::none) {
    return run_reservation_mix<CasWorld>({setting, scenario}, seed, limits.plant, tracing);
  }
  if (setting == Setting::membership) {
    return MembershipWorld(scenario, seed, limits.plant, tracing).run();
  }
  if (setting == Setting::migration) {
    return MigrationWorld(scenario, seed, limits.plant, tracing).run();
  }
  return run_reservation_mix<World>({setting, scenario}, seed, limits.plant, tracing);
}

std::string reservations_text(std::uint64_t seed, const MixLimits& limits) {
  constexpr std::array kNames{"plain",     "deploys", "jobs",   "pruning", "membership",
                              "migration", "freezes", "pauses", "crowd",   "namesake"};
  const auto [setting, scenario] = draw_reservation_mix(seed, limits);
  return std::string("reservations=") + kNames[static_cast<std::size_t>(setting)] +
         " pipelines=" + std::to_string(scenario.pipelines) +
         " latest=" + std::to_string(scenario.latest_share) +
         " wall_error=" + std::to_string(scenario.wall_error.count()) + "ms " + mix_text(scenario);
}

}  // namespace dexlock::sim
