#include "sim/world/etcd_bursts.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>

#include "protocol/lease/timing.hpp"
#include "sim/world/etcd_world.hpp"

namespace dexlock::sim {
namespace {

constexpr std::size_t kBurstHolders = 2;
constexpr Nanoseconds kBurstStart =
    std::chrono::seconds(10);  // The holders have their locks by then.

struct BurstMix {
  Scenario scenario;
  Nanoseconds work{};    // One member needs this long to check the password of every job once.
  Nanoseconds spread{};  // The jobs start within this time.
  bool revokes_tokens = false;
};

BurstMix draw_burst_mix(std::uint64_t seed, const MixLimits& limits) {
  using std::chrono::seconds;
  Random random(seed * 0x9E3779B97F4A7C15U + 90);
  BurstMix mix;
  mix.scenario = {.servers = 1,
                  .clients = limits.clients != 0 ? limits.clients : between(random, 20U, 120U),
                  .lease = seconds(10),
                  .fast_ballots = true,
                  .queues = true,
                  .ordered = true,
                  .members = happens(random, 500'000) ? 1U : 3U,
                  .commit_max = std::chrono::milliseconds(1),
                  .idle = std::chrono::hours(24),
                  .only_judge = limits.only_judge};
  mix.work = between(random, Nanoseconds(std::chrono::milliseconds(20)),
                     Nanoseconds(std::chrono::milliseconds(300))) *
             static_cast<std::int64_t>(mix.scenario.clients);
  mix.spread = between(random, {}, Nanoseconds(seconds(2)));
  mix.revokes_tokens = happens(random, 300'000);
  if (mix.revokes_tokens) {  // The holders then have to wait for a login, too.
    mix.scenario.lease += std::chrono::ceil<seconds>(6 * mix.work);
  }
  return mix;
}

// Takes a lock of its own at `start`, and holds it until at least `end`.
class BurstJob final : public User {
 public:
  BurstJob(Host& host, Nanoseconds start, Nanoseconds end) : User(host), start_(start), end_(end) {}

 private:
  std::optional<Nanoseconds> own_timer() const override {
    return satisfied_ || process_ ? std::nullopt : std::optional(std::max(start_, sim_.now()));
  }
  void on_killed() override {}
  std::string state_text() const override { return "has not finished its job"; }

  void on_own_timer() override {
    adopt(host_.spawn());
    process_->run([this, &process = *process_] {
      if (const std::string problem = run_job(process); process.alive() && !problem.empty()) {
        sim_.findings.add(sim_.now(), "slow", name_ + ' ' + problem);
      }
      satisfied_ = true;
    });
  }

  // Returns what went wrong, or an empty string.
  std::string run_job(Process& process) {
    const std::chrono::milliseconds timeout = sim_.scenario.lease;
    const auto lease = process.lease_source().acquire(
        {.name = kLockName + std::to_string(number_), .timeout = timeout}, {}, process.ended());
    if (!lease) {
      return "did not get its lock: " + lease.error().text;
    }
    while (process.alive() && sim_.now() < end_) {
      const Nanoseconds left = stop_ladder({.lease = timeout}).signal_at - (*lease)->elapsed();
      if (!(*lease)->holds() || left <= Nanoseconds(0)) {
        return "had to stop its job";
      }
      process.sleep(std::min(left, end_ - sim_.now()) + kAtOnce);
    }
    return "";
  }

  Nanoseconds start_;
  Nanoseconds end_;
};

class BurstWorld final : public EtcdWorld {
 public:
  BurstWorld(const BurstMix& mix, std::uint64_t seed, bool tracing)
      : EtcdWorld(mix.scenario, seed, Plant::none, tracing), mix_(mix) {
    cluster().require_logins(mix.work / static_cast<std::int64_t>(mix.scenario.clients));
    if (mix.revokes_tokens) {
      sim_.after(kBurstStart + between(sim_.random, {}, mix.work),
                 [this] { cluster().revoke_tokens(); });
    }
    sim_.after(drained_at(), [this] { check_logins(); });
  }

 private:
  [[nodiscard]] unsigned rounds() const { return mix_.revokes_tokens ? 2 : 1; }
  [[nodiscard]] Nanoseconds drained_at() const {
    return kBurstStart + mix_.spread + rounds() * mix_.work * 5 / 4;
  }
  Nanoseconds progress_bound() const override { return drained_at() + std::chrono::seconds(5); }

  void add_users() override {
    while (users_.size() < kBurstHolders) {
      users_.push_back(std::make_unique<BurstJob>(add_host(), Nanoseconds(), drained_at()));
    }
    while (users_.size() < kBurstHolders + sim_.scenario.clients) {
      const Nanoseconds start = kBurstStart + between(sim_.random, {}, mix_.spread);
      users_.push_back(std::make_unique<BurstJob>(add_host(), start, start));
    }
  }

  void check_logins() {
    const std::size_t most = users_.size() * rounds();
    if (cluster().logins() > most) {
      sim_.findings.add(sim_.now(), "logins",
                        "the clients made " + std::to_string(cluster().logins()) +
                            " logins, but needed at most " + std::to_string(most));
    }
  }

  BurstMix mix_;
};

}  // namespace

RunReport run_burst(std::uint64_t seed, const MixLimits& limits, bool tracing) {
  return BurstWorld(draw_burst_mix(seed, limits), seed, tracing).run();
}

std::string burst_text(std::uint64_t seed, const MixLimits& limits) {
  const BurstMix mix = draw_burst_mix(seed, limits);
  return "feature=bursts work=" + std::to_string(mix.work.count() / 1'000'000) +
         "ms spread=" + std::to_string(mix.spread.count() / 1'000'000) + "ms " +
         (mix.revokes_tokens ? "revokes_tokens " : "") + mix_text(mix.scenario);
}

}  // namespace dexlock::sim
