#include "sim/world/dead_waiter_runs.hpp"

#include <array>
#include <chrono>
#include <cstddef>

#include "protocol/record/terms.hpp"
#include "sim/users/dead_crowd.hpp"
#include "sim/world/cas_world.hpp"
#include "sim/world/etcd_world.hpp"

namespace dexlock::sim {
namespace {

constexpr std::array kCrowdFates{"killed", "hung", "paused", "spared"};
constexpr std::array kCrowdCallers{"waits", "waits-briefly", "limits-queue", "tries"};

DeadCrowd::Plan draw_crowd_plan(std::uint64_t seed, const MixLimits& limits) {
  Random random(seed * 0x9E3779B97F4A7C15U + 157);
  DeadCrowd::Plan plan{.fate = static_cast<DeadCrowd::Fate>(random.below(kCrowdFates.size())),
                       .size = between(random, 1U, 24U)};
  if (plan.fate == DeadCrowd::Fate::killed || plan.fate == DeadCrowd::Fate::hung) {
    plan.size += happens(random, 200'000) ? 70U : 0U;
    plan.has_survivor = happens(random, 200'000);
    if (!plan.has_survivor) {
      plan.caller = static_cast<DeadCrowd::Caller>(random.below(kCrowdCallers.size()));
      plan.has_readers = plan.size < kHoldersMax && happens(random, 300'000);
    }
  }
  plan.size = limits.clients != 0 ? limits.clients : plan.size;
  return plan;
}

Scenario draw_crowd_servers(std::uint64_t seed, const MixLimits& limits) {
  const Scenario drawn = draw_mix(32 * seed + 1, limits);
  Scenario scenario;
  scenario.servers = drawn.servers;
  scenario.members = drawn.members;
  scenario.cas = drawn.cas;
  scenario.notifies = drawn.notifies;
  scenario.fast_ballots = drawn.fast_ballots;
  scenario.commit_max = std::chrono::milliseconds(1);
  scenario.idle = std::chrono::hours(1);
  scenario.lease = std::chrono::seconds(30);
  scenario.queues = scenario.ordered = true;
  return scenario;
}

template <class Base>
class DeadWaiterWorld final : public Base {
 public:
  DeadWaiterWorld(std::uint64_t seed, const MixLimits& limits, bool tracing)
      : Base(draw_crowd_servers(seed, limits), seed, limits.plant, tracing),
        crowd_(this->sim_, draw_crowd_plan(seed, limits),
               [this]() -> Host& { return this->add_host(); }) {}

 private:
  void add_users() override { crowd_.start(); }
  void plan_server_faults() override {}
  bool is_settled() const override { return crowd_.is_over(); }
  Nanoseconds progress_bound() const override { return std::chrono::minutes(10); }

  DeadCrowd crowd_;
};

}  // namespace

RunReport run_dead_waiters(std::uint64_t seed, const MixLimits& limits, bool tracing) {
  if (limits.etcd) {
    return DeadWaiterWorld<EtcdWorld>(seed, limits, tracing).run();
  }
  return limits.cas != CasFlavor::none ? DeadWaiterWorld<CasWorld>(seed, limits, tracing).run()
                                       : DeadWaiterWorld<World>(seed, limits, tracing).run();
}

std::string dead_waiters_text(std::uint64_t seed, const MixLimits& limits) {
  const DeadCrowd::Plan plan = draw_crowd_plan(seed, limits);
  return "feature=dead-waiters crowd=" + std::to_string(plan.size) +
         " fate=" + kCrowdFates.at(static_cast<std::size_t>(plan.fate)) +
         " caller=" + kCrowdCallers.at(static_cast<std::size_t>(plan.caller)) +
         (plan.has_readers ? " readers=1" : "") + (plan.has_survivor ? " survivor=1 " : " ") +
         mix_text(draw_crowd_servers(seed, limits));
}

}  // namespace dexlock::sim
