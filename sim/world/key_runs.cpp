#include "sim/world/key_runs.hpp"

#include <algorithm>
#include <atomic>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "client/ops/archived_keys.hpp"
#include "protocol/record/older_keys.hpp"
#include "sim/judge/key_judge.hpp"
#include "sim/world/cas_world.hpp"
#include "sim/world/etcd_world.hpp"

namespace dexlock::sim {
namespace {

// The users of one run share this state.
struct KeyWorkload {
  KeyJudge judge;
  std::size_t seeded;  // This many keys were finished before the run.
  bool is_ready = false;
  std::vector<std::string> touched{};  // These keys have been run or reset.
};

std::string seeded_key(std::size_t age) { return "old" + std::to_string(age); }

class KeyUser final : public User {
 public:
  KeyUser(Host& host, std::shared_ptr<KeyWorkload> workload, bool seeds)
      : User(host), workload_(std::move(workload)), seeds_(seeds) {}

 private:
  std::optional<Nanoseconds> own_timer() const override {
    return satisfied_ || process_ ? std::nullopt : std::optional(next_start_);
  }
  void on_own_timer() override {
    adopt(host_.spawn());
    process_->run([this, &process = *process_] { run_program(process); });
  }
  void on_killed() override { next_start_ = within(sim_.scenario.think_max); }
  std::string state_text() const override { return step_; }

  void run_program(Process& process) {
    const auto engine =
        std::make_shared<DrivenEngine>(process, host_.context(), Process::call_options());
    const LeaseSource source{engine, std::make_shared<const LeaseContext>(host_.context(), name_)};
    while (process.alive() && !satisfied_) {
      if (workload_->is_ready && !sim_.healed && chance(300'000)) {
        reset(*engine, chance(20'000) ? "" : draw_old_key());
      } else if (workload_->is_ready) {
        run_job(process, source,
                chance(400'000) ? "new" + std::to_string(sim_.next_number()) : draw_old_key());
      } else if (seeds_) {
        seed(*engine);
      }
      process.sleep(between(sim_.random, kAtOnce, sim_.scenario.think_max));
    }
  }

  void seed(EngineHandle& engine) {
    std::vector<std::string> hashes;
    while (hashes.size() < workload_->seeded) {
      hashes.push_back(job_key_hash(seeded_key(hashes.size())));
    }
    const auto change = [hashes](Record record, const ReleaseSpec& as) {
      set_older_keys(record, hashes);
      record.op = as.op;
      return Change::write(std::move(record));
    };
    workload_->is_ready = write_records(engine, {{kLockName, change}}).has_value();
  }

  // Prefers the keys that have just left the list, or that leave it next.
  std::string draw_old_key() {
    const auto& touched = workload_->touched;
    if (!touched.empty() && chance(500'000)) {
      return touched[touched.size() - 1 -
                     sim_.random.below(std::min<std::size_t>(touched.size(), 6))];
    }
    const auto listed = older_keys(sim_.checkers.lock(kLockName).newest());
    std::size_t end = workload_->seeded;
    while (end > kArchiveBatch &&
           std::ranges::count(listed, job_key_hash(seeded_key(end - 1))) == 0) {
      --end;
    }
    const std::size_t age = end - kArchiveBatch + sim_.random.below(2 * kArchiveBatch);
    return seeded_key(std::min(age, workload_->seeded - 1));
  }

  void reset(EngineHandle& engine, const std::string& key) {
    note(step_ = "resets " + (key.empty() ? "all keys" : key));
    const std::size_t number = workload_->judge.on_reset_begun(key, sim_.now());
    const bool has_succeeded = reset_finished_keys(engine, kLockName, key).has_value();
    workload_->judge.on_reset_ended(number, has_succeeded, sim_.now());
    if (!key.empty()) {
      workload_->touched.push_back(key);
    }
  }

  void run_job(Process& process, const LeaseSource& source, const std::string& key) {
    note(step_ = "asks for " + key);
    const Nanoseconds asked = sim_.now();
    auto lease = source.acquire({.name = kLockName, .timeout = sim_.scenario.lease}, {.once = key},
                                process.ended());
    if (!process.alive()) {
      return;
    }
    if (!lease) {
      check_error(lease.error());
      if (lease.error().code == Errc::done_already) {
        workload_->judge.on_found_done(key, asked, sim_.now());
        satisfied_ = sim_.healed;
      }
    } else if ((*lease)->holds()) {
      note("begins " + key);
      const FencingToken token{(*lease)->token()};
      workload_->judge.on_begun(key, sim_.now());
      workload_->judge.on_ended_well(key, token, sim_.now());
      workload_->touched.push_back(key);
      sim_.checkers.lock(kLockName).jobs.on_ended_well(key, token);
      (*lease)->note_job_done();
      satisfied_ = sim_.healed;
    }
  }

  std::shared_ptr<KeyWorkload> workload_;
  bool seeds_;
  std::string step_ = "starts";
  Nanoseconds next_start_ = within(sim_.scenario.think_max);
};

template <class Base>
class KeysWorld final : public Base {
 public:
  using Base::Base;

 private:
  void add_users() override {
    Simulation& sim = this->sim_;
    const auto workload = std::make_shared<KeyWorkload>(
        KeyWorkload{.judge = {sim.checkers.lock(kLockName).jobs, sim.findings},
                    .seeded = kOlderKeysFull + sim.random.below(10 * kArchiveBatch)});
    for (std::size_t age = 0; age < workload->seeded; ++age) {
      workload->judge.on_seeded(seeded_key(age));
    }
    if (sim.scenario.loses_records() || sim.scenario.restore_every.count() != 0) {
      sim.findings.ignore("keys");  // A store that loses writes loses keys too.
    }
    while (this->users_.size() < sim.scenario.clients) {
      this->users_.push_back(
          std::make_unique<KeyUser>(this->add_host(), workload, this->users_.empty()));
    }
  }
};

Scenario draw_keys_mix(std::uint64_t seed, const MixLimits& limits) {
  Scenario scenario = draw_mix(32 * seed + 1, limits);  // These seeds have no special workload.
  Random random(seed * 0x9E3779B97F4A7C15U + 9);
  scenario.clients = between(random, 2U, 4U);
  scenario.modes = ModeKind::exclusive;
  scenario.locks = scenario.capacity = scenario.lease_times_max = 1;
  scenario.freezes = scenario.prunes = scenario.calm = false;
  scenario.remove_every = {};
  scenario.think_max = between(random, scenario.lease / 100, scenario.lease / 4);
  scenario.events_max *= 2;
  return scenario;
}

}  // namespace

RunReport run_keys(std::uint64_t seed, const MixLimits& limits, bool tracing) {
  const Scenario scenario = draw_keys_mix(seed, limits);
  if (limits.etcd) {
    return KeysWorld<EtcdWorld>(scenario, seed, Plant::none, tracing).run();
  }
  return limits.cas != CasFlavor::none
             ? KeysWorld<CasWorld>(scenario, seed, Plant::none, tracing).run()
             : KeysWorld<World>(scenario, seed, Plant::none, tracing).run();
}

std::string keys_text(std::uint64_t seed, const MixLimits& limits) {
  return "feature=keys " + mix_text(draw_keys_mix(seed, limits));
}

}  // namespace dexlock::sim
