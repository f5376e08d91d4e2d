#include "sim/campaign.hpp"

#include <algorithm>

#include "sim/world/cas_scenario.hpp"
#include "sim/world/cas_world.hpp"
#include "sim/world/dead_waiter_runs.hpp"
#include "sim/world/etcd_bursts.hpp"
#include "sim/world/etcd_world.hpp"
#include "sim/world/failover_runs.hpp"
#include "sim/world/feature_world.hpp"
#include "sim/world/forming_world.hpp"
#include "sim/world/gateway_runs.hpp"
#include "sim/world/key_runs.hpp"
#include "sim/world/membership_world.hpp"
#include "sim/world/recovery_world.hpp"
#include "sim/world/reservation_runs.hpp"
#include "sim/world/slow_runs.hpp"
#include "sim/world/stopping_runs.hpp"
#include "sim/world/world.hpp"

namespace dexlock::sim {
namespace {

constexpr std::uint64_t kRepeatedOneIn = 19;  // no divisor in common with the forming seeds

}  // namespace

RunReport run_seed(std::uint64_t seed, const MixLimits& limits, bool tracing) {
  if (limits.only_switchovers) {
    return CasWorld(draw_mix(seed, limits), seed, limits.plant, tracing).run();
  }
  if (limits.only_bursts) {
    return run_burst(seed, limits, tracing);
  }
  if (limits.only_gateways || is_gateway_plant(limits.plant)) {
    return run_gateways(seed, limits, tracing);
  }
  if (limits.only_stopping) {
    return run_stopping(seed, limits, tracing);
  }
  if (limits.only_dead_waiters) {
    return run_dead_waiters(seed, limits, tracing);
  }
  if (limits.only_failover) {
    return run_failover(seed, limits, tracing);
  }
  if (limits.only_keys) {
    return run_keys(seed, limits, tracing);
  }
  if (limits.only_slow) {
    return run_slow(seed, limits, tracing);
  }
  if (is_recovery_seed(seed, limits)) {
    return RecoveryWorld(draw_recovery_mix(seed, limits), seed, limits.plant, tracing).run();
  }
  if (is_reservation_seed(seed, limits)) {
    return run_reservations(seed, limits, tracing);
  }
  if (const auto feature = feature_of_seed(seed, limits)) {
    return run_feature(*feature, seed, limits, tracing);
  }
  if (is_forming_seed(seed, limits)) {
    FormingWorld world(draw_forming_mix(seed, limits), seed, limits.plant, tracing);
    return world.run();
  }
  if (limits.etcd || is_etcd_plant(limits.plant)) {
    EtcdWorld world(draw_mix(seed, limits), seed, limits.plant, tracing);
    return world.run();
  }
  if (cas_flavor_of(limits) != CasFlavor::none) {
    CasWorld world(draw_mix(seed, limits), seed, limits.plant, tracing);
    return world.run();
  }
  if (is_membership_seed(seed, limits)) {
    MembershipWorld world(draw_membership_mix(seed, limits), seed, limits.plant, tracing);
    return world.run();
  }
  World world(draw_mix(seed, limits), seed, limits.plant, tracing);
  return world.run();
}

std::string seed_text(std::uint64_t seed, const MixLimits& limits) {
  if (limits.only_switchovers) {
    return mix_text(draw_mix(seed, limits));
  }
  if (limits.only_bursts) {
    return burst_text(seed, limits);
  }
  if (limits.only_gateways || is_gateway_plant(limits.plant)) {
    return "feature=gateways " + mix_text(draw_gateway_mix(seed, limits));
  }
  if (limits.only_stopping) {
    return "feature=stopping " + mix_text(draw_stopping_mix(seed, limits));
  }
  if (limits.only_dead_waiters) {
    return dead_waiters_text(seed, limits);
  }
  if (limits.only_failover) {
    return "feature=failover " + mix_text(draw_failover_mix(seed, limits));
  }
  if (limits.only_keys) {
    return keys_text(seed, limits);
  }
  if (limits.only_slow) {
    return slow_text(seed, limits);
  }
  if (is_recovery_seed(seed, limits)) {
    return "feature=recovery " + mix_text(draw_recovery_mix(seed, limits));
  }
  if (is_reservation_seed(seed, limits)) {
    return reservations_text(seed, limits);
  }
  if (const auto feature = feature_of_seed(seed, limits)) {
    return feature_text(*feature, seed, limits);
  }
  if (is_forming_seed(seed, limits)) {
    return mix_text(draw_forming_mix(seed, limits));
  }
  if (is_membership_seed(seed, limits)) {
    return mix_text(draw_membership_mix(seed, limits));
  }
  return mix_text(draw_mix(seed, limits));
}

bool Campaign::run(std::uint64_t seed) {
  const RunReport report = run_seed(seed, limits_, false);
  ++runs_;
  simulated_ += report.simulated;
  counts_.add_all(report.counts);
  largest_record_ = std::max(largest_record_, report.largest_record);
  slowest_percent_ = std::max(
      slowest_percent_,
      static_cast<std::uint32_t>(report.healed_in / (report.bound / 100 + Nanoseconds(1))));
  finding_ = report.finding;
  if (!finding_ && seed % kRepeatedOneIn == 0) {
    ++repeated_;
    const RunReport again = run_seed(seed, limits_, false);
    if (again.hash != report.hash || again.last_draw != report.last_draw) {
      finding_ = Finding{"repetition", "the same seed gave another run", report.simulated};
    }
  }
  return !finding_;
}

void try_plant(Plant plant, std::uint64_t seed, PlantTrial& trial, const std::string& judge) {
  const MixLimits limits{.only_judge = judge, .plant = plant};
  const RunReport report = run_seed(seed, limits, false);
  ++trial.seeds;
  // A run that stalls is always reported, but says nothing about the requested judge.
  if (report.finding && (judge.empty() || report.finding->judge == judge)) {
    trial.caught = report.finding;
    trial.seed = seed;
  }
}

}  // namespace dexlock::sim
