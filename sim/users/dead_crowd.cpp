#include "sim/users/dead_crowd.hpp"

#include <utility>

#include "sim/users/user.hpp"

namespace dexlock::sim {
namespace {

std::chrono::seconds claim_time_of(const Scenario& scenario) {
  const bool is_long = scenario.cas == CasFlavor::s3 || scenario.cas == CasFlavor::kubernetes;
  return std::chrono::seconds(is_long ? 10 : 3);
}

}  // namespace

DeadCrowd::DeadCrowd(Simulation& sim, const Plan& plan, std::function<Host&()> add_host)
    : sim_(sim), plan_(plan), add_host_(std::move(add_host)), claim_(claim_time_of(sim.scenario)) {}

void DeadCrowd::expect(bool holds, const std::string& problem) {
  if (!holds) {
    sim_.findings.add(sim_.now(), "queue", problem);
  }
}

DeadCrowd::Job& DeadCrowd::start_job(LeaseOptions options, JobOptions limits,
                                     std::function<void(Job&)> on_granted) {
  Job& job = jobs_.emplace_back(Job{add_host_().spawn()});
  job.process->at_end.emplace_back([&job] {
    job.stop.request_stop();
    job.lease.reset();
  });
  options.name = kLockName;
  options.timeout = sim_.scenario.lease;
  if (plan_.has_readers && jobs_.size() > 1) {
    options.sharing.mode = Sharing::Mode::shared;
  }
  job.process->lease_source().start_acquire(
      options, std::move(limits), job.stop.get_token(),
      [this, &job, on_granted = std::move(on_granted)](Result<LeasePointer> lease) {
        if (job.process->alive() && lease) {
          job.lease = std::move(*lease);
          sim_.after({}, [&job, on_granted] { on_granted(job); });
        } else if (job.process->alive()) {
          expect(false, "a job was refused a lock that nobody uses: " + lease.error().text);
        }
      });
  return job;
}

void DeadCrowd::release(Job& job, Action then) {
  last_token_ = job.lease->token();
  job.lease->start_release(sim_.scenario.lease, [this, then = std::move(then)](const auto&) {
    if (then) {
      sim_.after({}, then);
    }
  });
}

void DeadCrowd::start() {
  start_job({}, {}, [this](Job&) { add_waiter(); });
}

void DeadCrowd::add_waiter() {
  const std::size_t position = jobs_.size() - 1;
  start_job({}, {}, [this, position](Job& job) { on_waiter_granted(job, position); });
  if (position + 1 < plan_.size) {
    sim_.after(std::chrono::milliseconds(is_dead() ? 20 : 300), [this] { add_waiter(); });
  } else {
    sim_.after(between(sim_.random, claim_, 2 * claim_), [this] { strike(); });
  }
}

void DeadCrowd::on_waiter_granted(Job& job, std::size_t position) {
  expect(plan_.fate != Fate::spared || position == served_,
         "waiter " + std::to_string(position) + " has passed live waiters");
  ++served_;
  release(job);
  is_over_ = is_over_ || next_jobs_ > 0;
}

void DeadCrowd::strike() {
  if (plan_.fate == Fate::spared) {
    jobs_.front().process->kill();
    start_next_job();
    return;
  }
  for (std::size_t position = 0; position < plan_.size; ++position) {
    Process& process = *jobs_[position + 1].process;
    if (!plan_.has_survivor || position != plan_.size / 2) {
      plan_.fate == Fate::killed ? process.kill() : process.pause();
    }
    if (plan_.fate == Fate::paused) {
      sim_.after(claim_ * 3 / 2, [&process] { process.resume(); });
    }
  }
  // These callers leave if the holder's last handover may still be claimed.
  const bool comes_late = plan_.caller == Caller::tries || plan_.caller == Caller::limits_queue;
  release(jobs_.front(), [this, comes_late] {
    sim_.after(sim_.scenario.lease * (comes_late ? 2 : 0), [this] { start_next_job(); });
  });
}

void DeadCrowd::start_next_job() {
  LeaseOptions options;
  JobOptions limits;
  options.try_once = plan_.caller == Caller::tries;
  if (plan_.caller == Caller::waits_briefly) {
    options.wait = claim_ * 3 / 2;
  } else if (plan_.caller == Caller::limits_queue) {
    limits.waiting_max = 1;
  }
  asked_at_ = sim_.now();
  start_job(std::move(options), std::move(limits), [this](Job& job) { on_next_job_granted(job); });
}

void DeadCrowd::on_next_job_granted(Job& job) {
  const auto took = std::chrono::floor<std::chrono::milliseconds>(sim_.now() - asked_at_);
  if (!is_dead()) {
    // A paused waiter loses its ticket if it was handed the lock.
    expect(served_ + (plan_.fate == Fate::paused ? 1 : 0) >= plan_.size,
           "the next job has passed waiters whose tickets had not expired");
    is_over_ = true;
    return;
  }
  const auto stalls = plan_.has_survivor ? 2 : 1;
  expect(took <= stalls * (2 * claim_ + std::chrono::seconds(5)),
         "dead waiters delayed the next job by " + std::to_string(took.count()) + " ms");
  // The first holder may have handed the lock to a waiter that had just died.
  const std::size_t successors = plan_.has_readers ? plan_.size : 1;
  expect(job.lease->token() <= last_token_ + 1 + (next_jobs_ == 0 ? successors : 0),
         "the lock was handed to a waiter that was never seen alive");
  ++next_jobs_;
  is_over_ = plan_.has_survivor ? served_ > 0 : next_jobs_ == 2;
  release(
      job, plan_.has_survivor || is_over_ ? Action() : [this] { start_next_job(); });
}

}  // namespace dexlock::sim
