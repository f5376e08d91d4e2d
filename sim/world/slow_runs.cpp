#include "sim/world/slow_runs.hpp"

#include <algorithm>
#include <array>
#include <memory>

#include "sim/users/steady_job_user.hpp"
#include "sim/world/cas_world.hpp"
#include "sim/world/etcd_world.hpp"

namespace dexlock::sim {
namespace {

enum class Slowness {
  steady,       // All replies are slow.
  sudden,       // Replies become slow at a random time, and stay slow.
  connections,  // Only connecting is slow.
  handovers,    // Several hosts compete for the lock.
  with_faults   // The usual users and faults meet delays of up to a lease, which come and go.
};
constexpr std::array kSlownessNames{"steady", "sudden", "connections", "handovers", "with_faults"};

struct SlowMix {
  Slowness slowness{};
  Scenario scenario;
  Nanoseconds round_trip{};
  Nanoseconds connect{};
};

// The usual leases are so short that no request reaches a time limit within them.
void stretch_times(Scenario& scenario, std::chrono::milliseconds lease) {
  const std::int64_t factor = std::max<std::int64_t>(1, lease / scenario.lease);
  scenario.lease *= factor;
  scenario.stop *= factor;
  for (Nanoseconds* span : {&scenario.faulty,
                            &scenario.hold_max,
                            &scenario.think_max,
                            &scenario.patience_max,
                            &scenario.slow_max,
                            &scenario.cut_every,
                            &scenario.cut_max,
                            &scenario.machine_crash_every,
                            &scenario.process_restart_every,
                            &scenario.down_max,
                            &scenario.full_every,
                            &scenario.hang_every,
                            &scenario.reset_every,
                            &scenario.kill_every,
                            &scenario.pause_every,
                            &scenario.pause_max,
                            &scenario.reboot_every,
                            &scenario.suspend_every,
                            &scenario.restore_every,
                            &scenario.remove_every,
                            &scenario.dump_every,
                            &scenario.failover_every}) {
    *span *= factor;
  }
  scenario.idle *= factor;
}

SlowMix draw_slow_mix(std::uint64_t seed, const MixLimits& limits) {
  using std::chrono::seconds;
  Random random(seed * 0x9E3779B97F4A7C15U + 48);
  const Scenario usual = draw_mix(32 * seed + 1, limits);  // These seeds have no special workload.
  SlowMix mix{.slowness = static_cast<Slowness>(seed % kSlownessNames.size()), .scenario = usual};
  if (mix.slowness == Slowness::with_faults) {
    stretch_times(mix.scenario, seconds(30));
    mix.scenario.calm = false;
    mix.round_trip = mix.scenario.lease;
    return mix;
  }
  constexpr std::array kLeases{seconds(3),  seconds(10),  seconds(30),
                               seconds(60), seconds(120), seconds(240)};
  const std::chrono::milliseconds lease = kLeases.at(random.below(kLeases.size()));
  mix.scenario = {.servers = usual.servers,
                  .clients = mix.slowness == Slowness::handovers ? between(random, 2U, 4U) : 1,
                  .lease = lease,
                  .fast_ballots = usual.fast_ballots,
                  .queues = usual.queues,
                  .hold_max = happens(random, 500'000) ? 2 * lease : lease / 4,
                  .ordered = true,
                  .text = usual.text,
                  .members = usual.members,
                  .commit_max = std::chrono::milliseconds(1),
                  .idle = std::chrono::hours(24),
                  .cas = usual.cas,
                  .notifies = usual.notifies};
  // The contract promises a sixth of the timeout only for an uncontended lock.
  const Nanoseconds longest = lease / (mix.slowness == Slowness::handovers ? 30 : 6);
  if (mix.slowness == Slowness::connections) {
    mix.connect = between(random, Nanoseconds(seconds(2)), Nanoseconds(seconds(100)));
  } else {
    mix.round_trip = happens(random, 500'000) ? longest : between(random, longest / 10, longest);
  }
  return mix;
}

template <class Base>
class SlowJobsWorld final : public Base {
 public:
  SlowJobsWorld(const SlowMix& mix, std::uint64_t seed, bool tracing)
      : Base(mix.scenario, seed, Plant::none, tracing) {
    Simulation& sim = this->sim_;
    sim.network.time_to_connect = mix.connect;
    const Nanoseconds latest =
        mix.slowness == Slowness::sudden ? sim.scenario.hold_max : Nanoseconds();
    sim.after(between(sim.random, {}, latest),
              [&sim, delay = mix.round_trip] { sim.network.added_round_trip = delay; });
  }

 private:
  void add_users() override {
    while (this->users_.size() < this->sim_.scenario.clients) {
      this->users_.push_back(std::make_unique<SteadyJobUser>(this->add_host()));
    }
  }

  Nanoseconds progress_bound() const override {
    const Simulation& sim = this->sim_;
    const Nanoseconds job =
        sim.scenario.hold_max + 6 * sim.scenario.lease + 4 * sim.network.time_to_connect;
    return job * SteadyJobUser::kJobs * static_cast<std::int64_t>(sim.scenario.clients);
  }
};

template <class Base>
class ChangingDelayWorld final : public Base {
 public:
  ChangingDelayWorld(const SlowMix& mix, std::uint64_t seed, bool tracing)
      : Base(mix.scenario, seed, Plant::none, tracing) {
    Simulation& sim = this->sim_;
    this->repeat(sim.scenario.lease, [&sim, longest = mix.round_trip] {
      sim.network.added_round_trip = between(sim.random, {}, longest);
      sim.repair_later(2 * longest, [&sim] { sim.network.added_round_trip = {}; });
    });
  }
};

template <class Base>
RunReport run_slow_mix(const SlowMix& mix, std::uint64_t seed, bool tracing) {
  return mix.slowness == Slowness::with_faults ? ChangingDelayWorld<Base>(mix, seed, tracing).run()
                                               : SlowJobsWorld<Base>(mix, seed, tracing).run();
}

}  // namespace

RunReport run_slow(std::uint64_t seed, const MixLimits& limits, bool tracing) {
  const SlowMix mix = draw_slow_mix(seed, limits);
  if (limits.etcd) {
    return run_slow_mix<EtcdWorld>(mix, seed, tracing);
  }
  return limits.cas != CasFlavor::none ? run_slow_mix<CasWorld>(mix, seed, tracing)
                                       : run_slow_mix<World>(mix, seed, tracing);
}

std::string slow_text(std::uint64_t seed, const MixLimits& limits) {
  const SlowMix mix = draw_slow_mix(seed, limits);
  return std::string("slow=") + kSlownessNames.at(static_cast<std::size_t>(mix.slowness)) +
         " round_trip=" + std::to_string(mix.round_trip.count() / 1'000'000) +
         "ms connect=" + std::to_string(mix.connect.count() / 1'000'000) + "ms " +
         mix_text(mix.scenario);
}

}  // namespace dexlock::sim
