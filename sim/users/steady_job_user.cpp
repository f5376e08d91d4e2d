#include "sim/users/steady_job_user.hpp"

#include <algorithm>
#include <atomic>
#include <memory>

#include "protocol/lease/timing.hpp"
#include "protocol/record/agreement.hpp"

namespace dexlock::sim {

std::optional<Nanoseconds> SteadyJobUser::own_timer() const {
  return satisfied_ || process_ ? std::nullopt : std::optional(sim_.now());
}

void SteadyJobUser::on_own_timer() {
  adopt(host_.spawn());
  process_->run([this, &process = *process_] {
    for (; process.alive() && finished_ < kJobs; ++finished_) {
      if (const std::string problem = run_job(process); process.alive() && !problem.empty()) {
        sim_.findings.add(sim_.now(), "slow", name_ + ' ' + problem);
      }
    }
    satisfied_ = true;
  });
}

// Each job has an engine of its own, which has not measured any delay yet.
std::string SteadyJobUser::run_job(Process& process) {
  const LeaseSource source{
      std::make_shared<DrivenEngine>(process, host_.context(), Process::call_options()),
      std::make_shared<const LeaseContext>(host_.context(), name_)};
  const std::chrono::milliseconds timeout = sim_.scenario.lease;
  const std::string key = chance(500'000) ? "job" + std::to_string(sim_.next_number()) : "";
  auto lease =
      source.acquire({.name = kLockName, .timeout = timeout}, {.once = key}, process.ended());
  if (!lease) {
    return "did not get the lock: " + lease.error().text;
  }
  note("begins a job");
  const Nanoseconds stop_at = stop_ladder({.lease = timeout}).signal_at;
  for (const Nanoseconds end = within(sim_.scenario.hold_max);
       process.alive() && sim_.now() < end;) {
    const Nanoseconds left = stop_at - (*lease)->elapsed();
    if (!(*lease)->holds() || left <= Nanoseconds(0)) {
      return "had to stop its job";
    }
    process.sleep(std::min(left, end - sim_.now()) + kAtOnce);
  }
  note("releases");
  LockCheckers& lock = sim_.checkers.lock(kLockName);
  const FencingToken token{(*lease)->token()};
  if (!key.empty()) {
    lock.jobs.on_ended_well(key, token);
    (*lease)->note_job_done();
  }
  lease->reset();
  process.sleep(sim_.network.added_round_trip);  // The release may still be on its way.
  if (lock.newest().find(token) != nullptr) {
    return "did not release the lock";
  }
  return key.empty() || is_done(lock.newest(), key) ? "" : "did not record its job as done";
}

}  // namespace dexlock::sim
