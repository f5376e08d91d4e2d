#include "sim/users/batch_user.hpp"

#include <atomic>
#include <memory>

#include "protocol/record/agreement.hpp"

namespace dexlock::sim {

BatchUser::BatchUser(Host& host, std::size_t keys)
    : User(host), keys_(keys), next_start_(within(sim_.scenario.think_max)) {}

std::optional<Nanoseconds> BatchUser::own_timer() const {
  return satisfied_ || process_ ? std::nullopt : std::optional(next_start_);
}

void BatchUser::on_own_timer() {
  adopt(host_.spawn());
  process_->run([this, &process = *process_] { run_program(process); });
}

void BatchUser::run_program(Process& process) {
  const LeaseSource source{
      std::make_shared<DrivenEngine>(process, host_.context(), Process::call_options()),
      std::make_shared<const LeaseContext>(host_.context(), name_)};
  while (process.alive() && !satisfied_) {
    run_job(process, source, "step" + std::to_string(steps_++ % keys_));
  }
}

void BatchUser::run_job(Process& process, const LeaseSource& source, const std::string& key) {
  LockCheckers& lock = sim_.checkers.lock(kLockName);
  auto lease = source.acquire({.name = kLockName, .timeout = sim_.scenario.lease}, {.once = key},
                              process.ended());
  if (!process.alive()) {
    return;
  }
  if (!lease) {
    check_error(lease.error());
    if (lease.error().code == Errc::done_already) {
      lock.jobs.on_found_done(key, sim_.now());
      satisfied_ = sim_.healed;
    }
    process.sleep(sim_.scenario.hold_max);
    return;
  }
  if ((*lease)->holds()) {
    note("begins " + key);
    lock.jobs.on_begun(key, sim_.now());
    process.sleep(between(sim_.random, kAtOnce, sim_.scenario.hold_max));
  }
  const Nanoseconds remaining = (*lease)->remaining();
  if (!process.alive() || remaining <= Nanoseconds(0)) {
    return;
  }
  lock.jobs.on_ended_well(key, FencingToken{(*lease)->token()});
  (*lease)->note_job_done();
  const Nanoseconds expiry = host_.now().boot + remaining;
  lease->reset();
  if (!process.alive()) {
    return;
  }
  if (is_done(lock.newest(), key)) {
    satisfied_ = sim_.healed;
  } else if (host_.now().boot < expiry) {
    sim_.findings.add(
        sim_.now(), "jobs",
        name_ + " stopped trying to record " + key + " as done before its lease had expired");
  }
}

}  // namespace dexlock::sim
