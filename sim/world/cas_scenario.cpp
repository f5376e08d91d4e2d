#include "sim/world/cas_scenario.hpp"

#include <algorithm>
#include <chrono>

#include "base/random.hpp"
#include "sim/base/draw.hpp"
#include "sim/world/pruning_scenario.hpp"
#include "sim/world/scenario_shapes.hpp"

namespace dexlock::sim {
namespace {

void draw_cas_losses(Scenario& scenario, Random& random) {
  const auto sometimes = [&](std::uint32_t share) {
    const Nanoseconds lease = scenario.lease;
    return happens(random, share) ? between(random, 2 * lease, 12 * lease) : Nanoseconds(0);
  };
  const bool is_postgresql = scenario.cas == CasFlavor::postgresql;
  scenario.remove_every = sometimes(scenario.cas == CasFlavor::kubernetes ? 600'000 : 200'000);
  scenario.failover_every = sometimes(is_postgresql ? 500'000 : 0);
  scenario.restore_every = sometimes(is_postgresql ? 200'000 : 0);
  scenario.dump_every = sometimes(is_postgresql ? 200'000 : 0);
  scenario.loss_after_write = happens(random, 500'000) ? between(random, 1U, 60'000U) : 0;
  if (scenario.loses_records()) {
    scenario.faulty *= 2;
    scenario.events_max *= 2;
  }
  if (scenario.restore_every.count() != 0) {
    scenario.package_share = 0;  // The operator can stop only users that have one process.
  }
}

// An announcement and the memory of a witness last a minute, so these runs are long. The longest
// timeout is renewed so rarely that a wrongly shortened wait ends before its holder notices.
void draw_switchovers(Scenario& scenario, Random& random) {
  using std::chrono::seconds;
  const auto sometimes = [&](std::uint32_t share, Nanoseconds mean) {
    return happens(random, share) ? mean : Nanoseconds(0);
  };
  scenario.switchovers = true;
  scenario.lease = seconds(5);
  scenario.stop = seconds(random.below(2));
  scenario.lease_times_max = 12;
  scenario.clients = std::clamp<std::size_t>(scenario.clients, 3, 5);
  scenario.locks = std::min<std::size_t>(scenario.locks, 2);
  scenario.hold_max = seconds(between(random, 10U, 90U));
  scenario.think_max = seconds(between(random, 2U, 60U));
  scenario.patience_max = seconds(between(random, 2U, 90U));
  scenario.once_share = happens(random, 300'000) ? 500'000 : 0;
  scenario.package_share = 0;
  scenario.exit_share = happens(random, 700'000) ? 0 : scenario.exit_share;
  scenario.delay_max = std::min<Nanoseconds>(scenario.delay_max, std::chrono::milliseconds(50));
  scenario.delay_min = std::min(scenario.delay_min, scenario.delay_max / 2);
  scenario.faulty = seconds(300);
  scenario.events_max = 12'000;
  without_faults(scenario);
  scenario.slow_message = happens(random, 300'000) ? 20'000 : 0;
  scenario.slow_max = 2 * scenario.lease;
  scenario.lose_reply = happens(random, 200'000) ? 10'000 : 0;
  scenario.cut_every = sometimes(400'000, seconds(40));
  scenario.pause_every = sometimes(400'000, seconds(30));
  scenario.kill_every = sometimes(200'000, seconds(60));
  scenario.cut_max = scenario.pause_max = 4 * scenario.lease;
  scenario.down_max = scenario.lease / 2;
  scenario.failover_every = seconds(between(random, 20U, 120U));
  scenario.dump_every = sometimes(100'000, seconds(150));
  scenario.restore_every = sometimes(50'000, seconds(150));
  scenario.remove_every = sometimes(100'000, seconds(100));
  scenario.loss_after_write = happens(random, 300'000) ? 10'000 : 0;
  // A client whose wall clock is hours off fixes the spans in use as soon as it may.
  scenario.wall_error = std::chrono::hours(happens(random, 400'000) ? 3 : 0);
  scenario.upgrades = happens(random, 150'000);
  scenario.breaks = scenario.expects_refusals = happens(random, 200'000);
}

void draw_bucket_quirks(Scenario& scenario, Random& random) {
  BucketQuirks& quirks = scenario.bucket;
  // The guarantees cover a deleted object only if the server refuses to replace an absent one.
  quirks.matches_absent = scenario.remove_every.count() == 0;
  quirks.needs_bare_etags = happens(random, 200'000);
  quirks.limits_rate = happens(random, 150'000);
  quirks.ignores_if_match = happens(random, 20'000);
  quirks.ignores_if_none_match = happens(random, 20'000);
  if (!quirks.ignores_if_match && !quirks.ignores_if_none_match && happens(random, 300'000)) {
    quirks.conflict = 30'000;
  }
}

void prepare_cas_for(Plant plant, Scenario& scenario, std::uint64_t seed, Random& random) {
  const Nanoseconds lease = scenario.lease;
  switch (plant) {
    case Plant::s3_no_nonce:  // A late write must meet the placeholder of a later creation.
      scenario.remove_every = 4 * lease;
      scenario.loss_after_write = 50'000;
      scenario.hold_max = scenario.think_max = lease / 10;
      break;
    case Plant::s3_no_probe:
      scenario.bucket.ignores_if_match = true;
      break;
    case Plant::s3_real_delete:
      scenario.bucket.matches_absent = true;
      prepare_pruning(scenario, seed);
      break;
    case Plant::s3_write_resent:
    case Plant::cas_lost_taken_for_done:
    case Plant::cas_lost_taken_for_refused:
      scenario.lose_request = scenario.lose_reply = 100'000;
      scenario.told_unreachable = 1'000'000;
      scenario.slow_message = 50'000;
      scenario.slow_max = lease / 2;
      scenario.hold_max = scenario.think_max = lease / 10;
      break;
    case Plant::cas_floor_ignored:
      prepare_pruning(scenario, seed);
      break;
    case Plant::cas_closed_floor_ignored:
      prepare_pruning(scenario, seed);
      scenario.upgrades = true;
      break;
    case Plant::cas_closed_entry_ignored:
      scenario.remove_every = 4 * lease;
      scenario.upgrades = true;
      break;
    case Plant::cas_deletion_not_awaited:
    case Plant::cas_granted_before_registering:
    case Plant::cas_first_entry_dropped:
      scenario.remove_every = lease;
      break;
    case Plant::cas_timeline_ignored:
    case Plant::cas_settled_early:
      scenario.failover_every = 2 * lease;
      scenario.loss_after_write = 200'000;
      scenario.lose_request = scenario.lose_reply = 0;
      scenario.think_max = lease / 4;
      break;
    case Plant::cas_table_ignored:
      scenario.dump_every = 2 * lease;
      scenario.lose_request = scenario.lose_reply = 0;
      scenario.think_max = lease / 4;
      break;
    case Plant::cas_raise_not_delayed:
      draw_switchovers(scenario, random);
      break;
    case Plant::cas_release_opens_lock:
      need_silent_holders(scenario);
      scenario.work_through_pause = 1'000'000;
      scenario.hold_max = lease;
      scenario.failover_every = 3 * lease;
      scenario.lose_request = scenario.lose_reply = scenario.once_share = 0;
      scenario.clients = 5;
      scenario.modes = ModeKind::shared_too;
      scenario.capacity = 1;
      break;
    default:
      break;
  }
}

}  // namespace

CasFlavor cas_flavor_of(const MixLimits& limits) {
  if (!is_cas_plant(limits.plant)) {
    return limits.cas;
  }
  if (limits.plant >= Plant::s3_no_nonce) {
    return CasFlavor::s3;
  }
  return limits.plant >= Plant::cas_timeline_ignored ? CasFlavor::postgresql
                                                     : CasFlavor::kubernetes;
}

void draw_cas(Scenario& scenario, std::uint64_t seed, const MixLimits& limits) {
  constexpr std::size_t kBeyondTheHead = 14;
  scenario.cas = cas_flavor_of(limits);
  Random random(seed * 0x9E3779B97F4A7C15U + 38 + static_cast<std::uint64_t>(scenario.cas));
  scenario.servers = scenario.members = 1;
  scenario.queues = true;
  scenario.notifies = happens(random, 700'000) && scenario.cas != CasFlavor::s3;
  if (limits.plant != Plant::none) {
    prepare_cas_for(limits.plant, scenario, seed, random);
    return;
  }
  if (limits.only_switchovers) {
    scenario.calm = false;
    draw_switchovers(scenario, random);
    return;
  }
  if (!scenario.brief && (happens(random, 250'000) || limits.only_pruning)) {
    prepare_pruning(scenario, seed);
  } else if (!scenario.brief && limits.clients == 0 && happens(random, 100'000)) {
    scenario.clients = kBeyondTheHead;
    scenario.events_max *= 2;
  }
  if (scenario.calm) {
    return;
  }
  if (happens(random, 125'000)) {  // Calls take as long as the observation before an eviction.
    scenario.slow_message = 100'000;
    scenario.slow_max = std::max<Nanoseconds>(2 * scenario.lease, std::chrono::seconds(6));
  }
  draw_cas_losses(scenario, random);
  scenario.upgrades =
      scenario.cas == CasFlavor::postgresql && !scenario.brief && happens(random, 500'000);
  if (scenario.cas == CasFlavor::s3) {
    draw_bucket_quirks(scenario, random);
  }
}

std::string cas_text(const Scenario& scenario) {
  const auto span = [](const char* name, Nanoseconds value) {
    return ' ' + std::string(name) + '=' +
           (value.count() == 0 ? "never" : std::to_string(value.count() / 1'000'000) + "ms");
  };
  const BucketQuirks& quirks = scenario.bucket;
  return std::string(cas_name(scenario.cas)) + (quirks.matches_absent ? " matches_absent" : "") +
         (quirks.limits_rate ? " limits_rate" : "") +
         (quirks.ignores_if_match || quirks.ignores_if_none_match ? " ignores_conditions" : "") +
         (scenario.notifies ? " notifies=1" : " notifies=0") +
         (scenario.upgrades ? " upgrades" : "") + span("remove", scenario.remove_every) +
         span("failover", scenario.failover_every) + span("restore", scenario.restore_every) +
         span("dump", scenario.dump_every) + (scenario.switchovers ? " switchovers" : "") +
         (scenario.breaks ? " breaks" : "") +
         " loss_after_write=" + std::to_string(scenario.loss_after_write);
}

}  // namespace dexlock::sim
