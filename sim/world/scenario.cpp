#include "sim/base/scenario.hpp"

#include <algorithm>
#include <array>

#include "protocol/lease/timing.hpp"
#include "sim/base/draw.hpp"
#include "sim/world/cas_scenario.hpp"
#include "sim/world/etcd_scenario.hpp"
#include "sim/world/pruning_scenario.hpp"
#include "sim/world/scenario_shapes.hpp"

namespace dexlock::sim {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::array<std::size_t, 10> kServerCounts{3, 3, 3, 3, 3, 3, 5, 5, 1, 7};
constexpr std::array<std::size_t, 10> kClientCounts{2, 2, 3, 3, 3, 3, 4, 4, 5, 8};
constexpr std::uint32_t kCrowdShare = 15'000;
constexpr std::size_t kCrowd = 20;
constexpr std::array<std::int64_t, 8> kLeaseMilliseconds{1000, 1000, 2000,  3000,
                                                         5000, 5000, 10000, 30000};

bool coin(Random& random) { return happens(random, 500'000); }

std::uint32_t chance(Random& random, std::uint32_t most) {
  return coin(random) ? 0 : between(random, 1U, most);
}

// Either never, or on average once in a few leases up to once in many.
Nanoseconds every(Random& random, Nanoseconds lease) {
  return coin(random) ? Nanoseconds(0) : between(random, lease / 4, lease * 6);
}

void draw_behaviour(Scenario& scenario, Random& random) {
  scenario.lease = milliseconds(kLeaseMilliseconds[random.below(kLeaseMilliseconds.size())]);
  scenario.stop =
      coin(random)
          ? milliseconds(0)
          : milliseconds(between(random, 1U, static_cast<std::uint32_t>(scenario.lease.count())));
  scenario.lease_times_max = coin(random) ? 1 : 3;
  scenario.modes = static_cast<ModeKind>(std::array{0, 0, 0, 1, 2}[random.below(5)]);
  scenario.capacity = scenario.modes == ModeKind::semaphore ? between(random, 1U, 4U) : 1;
  scenario.once_share = std::array<std::uint32_t, 3>{0, 500'000, 1'000'000}[random.below(3)];
  scenario.work_to_the_limit = coin(random);
  scenario.sticky_promises = !happens(random, 200'000);
  scenario.queues = happens(random, 700'000);
  // Short holds spend the events on contention, and long ones on renewals and evictions.
  const Nanoseconds longest = Nanoseconds(scenario.lease) * (coin(random) ? 1 : 10) / 4;
  scenario.hold_max = between(random, milliseconds(1), longest);
  scenario.think_max = between(random, milliseconds(1), 2 * longest);
  scenario.patience_max = coin(random) ? seconds(100'000) : Nanoseconds(scenario.lease) * 3;
}

// A run with an injected bug has none of these.
void draw_extras(Scenario& scenario, Random& random) {
  scenario.fast_ballots = coin(random);
  // A single server is often a local store.
  scenario.queues = scenario.queues && (scenario.servers > 1 || coin(random));
  scenario.package_share = happens(random, 200'000) ? 600'000 : 0;
  if (happens(random, 150'000)) {
    // An engine renews eight or more leases in one request.
    scenario.locks =
        scenario.clients <= 3 && happens(random, 300'000) ? 9 : between(random, 2U, 3U);
  }
  scenario.freezes = happens(random, 100'000);
  scenario.marks = happens(random, 300'000);
  scenario.try_share = chance(random, 600'000);
  scenario.store_share = chance(random, 1'000'000);
  scenario.neighbor_share = chance(random, 1'000'000);
  scenario.container_share = chance(random, 1'000'000);
  scenario.alias_share = chance(random, 1'000'000);
  scenario.text = happens(random, 50'000);
  scenario.ordered = scenario.text || happens(random, 300'000);
  scenario.hang_every = every(random, scenario.lease);
  scenario.reset_every = every(random, scenario.lease);
  scenario.wipe_every = happens(random, 100'000) ? 8 * scenario.lease : milliseconds(0);
  scenario.stall = chance(random, 5'000);
  if (happens(random, 150'000)) {
    scenario.far_delay =
        between(random, Nanoseconds(0), std::min<Nanoseconds>(scenario.lease / 6, seconds(1)));
  }
  scenario.disturbed_runs = chance(random, 500'000);
}

void draw_network(Scenario& scenario, Random& random) {
  const Nanoseconds far = std::min<Nanoseconds>(milliseconds(50), scenario.lease / 100);
  scenario.delay_min = between(random, std::chrono::microseconds(50), far / 2);
  scenario.delay_max = scenario.delay_min + between(random, std::chrono::microseconds(10), far);
  scenario.slow_message = chance(random, 50'000);
  scenario.slow_max = between(random, milliseconds(100), Nanoseconds(scenario.lease) * 3);
  const std::uint32_t worst = coin(random) ? 20'000 : 300'000;
  scenario.lose_request = chance(random, worst);
  scenario.lose_reply = chance(random, worst);
  scenario.repeat = chance(random, 200'000);
  scenario.told_unreachable = chance(random, 1'000'000);
  scenario.cut_every = every(random, scenario.lease);
  scenario.cut_max = Nanoseconds(scenario.lease) * 3;
}

void draw_hosts(Scenario& scenario, Random& random) {
  scenario.machine_crash_every = every(random, scenario.lease);
  scenario.process_restart_every = every(random, scenario.lease);
  scenario.down_max = Nanoseconds(scenario.lease) * 2;
  scenario.write_error = chance(random, 50'000);
  scenario.crash_in_write = chance(random, 2'000);
  scenario.full_every = every(random, scenario.lease);
  scenario.kill_every = every(random, scenario.lease);
  scenario.kill_in_output = chance(random, 10'000);
  scenario.orphaned_work = chance(random, 1'000'000);
  scenario.pause_every = every(random, scenario.lease);
  scenario.pause_max = Nanoseconds(scenario.lease) * 3;
  scenario.work_through_pause = chance(random, 1'000'000);
  scenario.reboot_every = every(random, Nanoseconds(scenario.lease) * 3);
  scenario.lose_file = chance(random, 50'000);
  scenario.tear_file = chance(random, 50'000);
  scenario.clocks =
      std::array{ClockFaults::drift, ClockFaults::suspend, ClockFaults::slew}[random.below(3)];
  scenario.suspend_every =
      scenario.clocks == ClockFaults::suspend ? every(random, scenario.lease) : Nanoseconds(0);
}

std::string in_ms(Nanoseconds span) {
  return std::to_string(std::chrono::duration_cast<std::chrono::microseconds>(span).count() /
                        1000) +
         "ms";
}

}  // namespace

Scenario draw_mix(std::uint64_t seed, const MixLimits& limits) {
  Random random(seed * 0x9E3779B97F4A7C15U + 1);
  Scenario scenario;
  scenario.servers = kServerCounts[random.below(kServerCounts.size())];
  scenario.clients =
      happens(random, kCrowdShare) ? kCrowd : kClientCounts[random.below(kClientCounts.size())];
  draw_behaviour(scenario, random);
  draw_network(scenario, random);
  draw_hosts(scenario, random);
  scenario.faulty = Nanoseconds(scenario.lease) * between(random, 10U, 50U) + seconds(10);
  scenario.tear_record = coin(random) ? 0 : 1'000'000;
  if (limits.servers != 0) {
    scenario.servers = limits.servers;
  }
  if (limits.clients != 0) {
    scenario.clients = limits.clients;
  }
  if (limits.unbounded_clocks) {
    scenario.clocks = ClockFaults::unbounded;
    scenario.suspend_every = Nanoseconds(scenario.lease) * 3;
    if (coin(random)) {
      need_silent_holders(scenario);
      scenario.stop = milliseconds(0);
      scenario.lease_times_max = 1;
      scenario.kill_every = Nanoseconds(scenario.lease);
      scenario.orphaned_work = scenario.work_through_pause = 1'000'000;
      scenario.suspend_every = Nanoseconds(scenario.lease) / 2;
      scenario.pause_max = 5 * scenario.lease;
      scenario.once_share = 0;
      scenario.events_max *= 2;
      scenario.work_to_the_limit = true;
    }
  }
  scenario.only_judge = limits.only_judge;
  if (limits.plant == Plant::none) {
    draw_extras(scenario, random);
    scenario.rests = seed % 3 == 1;
  } else {
    scenario.events_max *= 2;
  }
  constexpr std::uint64_t kCalmEvery = 16;
  const bool calm = seed % kCalmEvery == 0 && limits.plant == Plant::none;
  if (limits.calm || (calm && !limits.unbounded_clocks)) {
    calm_down(scenario);
  }
  constexpr std::uint64_t kBriefEvery = 16;
  constexpr std::uint64_t kBrief = 2;
  const bool brief =
      seed % kBriefEvery == kBrief && limits.plant == Plant::none && !limits.only_switchovers;
  const bool absences = brief && (seed / kBriefEvery) % 2 == 1 && limits.servers == 0 &&
                        !limits.has_external_store() && !limits.only_brief;
  if (limits.only_absences || (absences && !limits.unbounded_clocks)) {
    need_absences(scenario);
  } else if (limits.only_brief || (brief && !limits.unbounded_clocks)) {
    need_brief_holds(scenario);
  }
  constexpr std::uint64_t kJobsEvery = 16;
  constexpr std::uint64_t kJobs = 10;
  const bool jobs = seed % kJobsEvery == kJobs && limits.plant == Plant::none;
  if ((limits.only_jobs || (jobs && !limits.unbounded_clocks)) && !scenario.brief) {
    need_jobs(scenario);
  }
  if (limits.plant != Plant::none) {
    scenario.modes =
        limits.plant == Plant::released_by_name || limits.plant == Plant::holder_forgotten
            ? scenario.modes
            : ModeKind::exclusive;
    scenario.servers = servers_for(limits.plant);
    scenario.clients = std::min<std::size_t>(scenario.clients, 5);
    scenario.hold_max = std::max(scenario.hold_max, Nanoseconds(scenario.lease));
    prepare_for(limits.plant, scenario);
  }
  if (limits.etcd || is_etcd_plant(limits.plant)) {
    draw_etcd(scenario, seed, limits.plant);
  } else if (cas_flavor_of(limits) != CasFlavor::none) {
    draw_cas(scenario, seed, limits);
  } else if (!scenario.brief && is_pruning_seed(seed, limits)) {
    prepare_pruning(scenario, seed);
  }
  return scenario;
}

void calm_down(Scenario& scenario) {
  scenario.calm = true;
  without_faults(scenario);
}

bool has_judged_queue(const Scenario& scenario) {
  return scenario.calm && scenario.queues && scenario.modes == ModeKind::exclusive &&
         scenario.once_share == 0 && scenario.reconfigure_every.count() == 0;
}

Nanoseconds decision_lag(const Scenario& scenario) {
  const Terms longest{.lease = scenario.lease * scenario.lease_times_max};
  return renewal_period(longest) + scenario.delay_max * 8;
}

std::optional<Nanoseconds> longest_idle(const Scenario& scenario) {
  // On S3, a successor learns of a handover only at its next poll.
  const std::chrono::seconds poll(scenario.cas == CasFlavor::s3 ? 2 : 0);
  return scenario.brief ? std::optional(Nanoseconds(claim_lease(scenario.lease)) / 2 + poll)
                        : std::nullopt;
}

std::string mix_text(const Scenario& scenario) {
  const auto field = [](const char* name, auto value) {
    return ' ' + std::string(name) + '=' + std::to_string(value);
  };
  const auto span = [](const char* name, Nanoseconds value) {
    return ' ' + std::string(name) + '=' + (value.count() == 0 ? "never" : in_ms(value));
  };
  return "servers=" +
         (scenario.cas != CasFlavor::none ? cas_text(scenario)
          : scenario.members == 0         ? std::to_string(scenario.servers)
                                          : etcd_text(scenario)) +
         field("clients", scenario.clients) + span("faulty", scenario.faulty) +
         field("modes", static_cast<int>(scenario.modes)) + field("capacity", scenario.capacity) +
         span("lease", scenario.lease) + " stop=" + in_ms(scenario.stop) +
         field("lease_times", scenario.lease_times_max) + field("once", scenario.once_share) +
         field("packages", scenario.package_share) +
         field("to_the_limit", scenario.work_to_the_limit ? 1 : 0) +
         field("sticky", scenario.sticky_promises ? 1 : 0) +
         field("fast", scenario.fast_ballots ? 1 : 0) + field("queues", scenario.queues ? 1 : 0) +
         field("ordered", scenario.ordered ? 1 : 0) + field("brief", scenario.brief ? 1 : 0) +
         field("jobs", scenario.jobs ? 1 : 0) + span("hold", scenario.hold_max) +
         span("think", scenario.think_max) + span("patience", scenario.patience_max) +
         field("locks", scenario.locks) + field("freezes", scenario.freezes ? 1 : 0) +
         field("prunes", scenario.prunes ? 1 : 0) + field("marks", scenario.marks ? 1 : 0) +
         field("try", scenario.try_share) + field("store", scenario.store_share) +
         field("neighbors", scenario.neighbor_share) +
         field("containers", scenario.container_share) + field("text", scenario.text ? 1 : 0) +
         span("hang", scenario.hang_every) + span("reset", scenario.reset_every) +
         span("wipe", scenario.wipe_every) + field("stall", scenario.stall) +
         field("disturbed", scenario.disturbed_runs) +
         span("reconfigure", scenario.reconfigure_every) + field("idle", scenario.idle_locks) +
         span("far", scenario.far_delay) + field("forming", scenario.forming ? 1 : 0) +
         field("shifted", scenario.shifted) + span("delay_min", scenario.delay_min) +
         span("delay_max", scenario.delay_max) + field("slow", scenario.slow_message) +
         span("slow_max", scenario.slow_max) + field("lose_request", scenario.lose_request) +
         field("lose_reply", scenario.lose_reply) + field("repeat", scenario.repeat) +
         field("told", scenario.told_unreachable) + span("cut", scenario.cut_every) +
         span("machine_crash", scenario.machine_crash_every) +
         span("restart", scenario.process_restart_every) +
         field("write_error", scenario.write_error) +
         field("crash_in_write", scenario.crash_in_write) +
         field("tear_record", scenario.tear_record) + span("full", scenario.full_every) +
         span("kill", scenario.kill_every) + field("kill_in_output", scenario.kill_in_output) +
         field("orphans", scenario.orphaned_work) + span("pause", scenario.pause_every) +
         field("work_through_pause", scenario.work_through_pause) +
         span("reboot", scenario.reboot_every) + field("lose_file", scenario.lose_file) +
         field("tear_file", scenario.tear_file) +
         field("clocks", static_cast<int>(scenario.clocks)) +
         span("suspend", scenario.suspend_every);
}

}  // namespace dexlock::sim
