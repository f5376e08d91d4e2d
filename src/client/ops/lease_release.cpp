#include "client/ops/lease_release.hpp"

#include <algorithm>

#include "client/engine/quorum_status.hpp"
#include "client/ops/record_description.hpp"

namespace dexlock {
namespace {

// A process that exits waits this much longer for a withdrawal. Together with kTidyLimit, that is
// as long as a command waits for a release.
constexpr std::chrono::seconds kWithdrawalLimit{4};
// With a shorter limit, a silent connection cannot be distinguished from a brief delay.
constexpr std::chrono::milliseconds kShortestHurriedRelease{5'000};

// Waiters that leave an external store together rewrite one key, and succeed one at a time.
constexpr std::chrono::seconds kContendedWithdrawalLimit{60};
constexpr std::chrono::milliseconds kContentionRecheck{1'000};

// Decides how long an exit waits for a withdrawal. A store that reports lost races is healthy, so
// that error extends the wait instead of ending it.
class WithdrawalDeadline {
 public:
  WithdrawalDeadline(const Cluster& cluster, const std::string& name,
                     std::chrono::milliseconds timeout)
      : cluster_(cluster),
        name_(name),
        usual_(cluster, name, {kWithdrawalLimit, 2 * timeout}, tolerated_silence(timeout)),
        contended_end_(cluster.runtime().steady_now() + kContendedWithdrawalLimit) {}

  // Returns the time after which to call this again, or zero if the deadline has passed.
  std::chrono::milliseconds operator()() {
    const Fault* fault = cluster_.servers()[0].requests.fault_of(name_);
    if (fault != nullptr) {
      is_contended_ =
          fault->kind == FaultKind::busy && cluster_.servers().capabilities(0).times_its_calls;
    }
    const bool is_extended = is_contended_ && cluster_.runtime().steady_now() < contended_end_ &&
                             !is_quorum_hopeless(cluster_, name_);
    return std::max(usual_.next_check(),
                    is_extended ? kContentionRecheck : std::chrono::milliseconds(0));
  }

 private:
  const Cluster& cluster_;
  std::string name_;
  OperationDeadline usual_;
  SteadyTime contended_end_;
  bool is_contended_ = false;
};

}  // namespace

bool LeaseRelease::add_caller(TimeLimit limit, Completion<void> done) {
  PendingOutcome& caller = callers_.emplace_back(request_.runtime, std::move(done));
  if (outcome_) {
    caller.settle(*outcome_);
    return false;
  }
  if (request_.was_granted() && limit.least >= kShortestHurriedRelease) {
    hurry_.start(
        std::min(limit.least, std::max(request_.options.timeout, kShortestHurriedRelease)));
  }
  caller.expire_at(request_.deadline_for(limit), [this] {
    return Error{Errc::no_quorum,
                 "the release was not confirmed by a majority of the lock servers; the lock "
                 "becomes free when its lease expires" +
                     server_problem_lines(request_.cluster, request_.name(), {})};
  });
  return true;
}

void LeaseRelease::start(bool job_done) {
  if (!request_.was_granted()) {
    send(job_done);
  } else if (!admission_.waits()) {
    queued_job_done_ = job_done;
    request_.engine.admission().release(admission_, [this] { send(queued_job_done_); });
  }
}

void LeaseRelease::send(bool job_done) {
  if (!request_.has_driver()) {
    settle({});
  } else if (job_done && !std::exchange(sent_job_done_, true)) {
    request_.driver->finish();
  } else {
    request_.driver->release();
  }
}

void LeaseRelease::on_released(const Released& released) {
  // After the lease has expired, a waiter may have evicted a holder that had stopped in time.
  const bool was_broken = released.taken_away && request_.was_granted() &&
                          request_.facts->elapsed() < request_.options.timeout;
  if (sent_job_done_ && !released.done) {
    settle(fail(Errc::lease_lost,
                "the lock was taken away before the lock servers recorded the job as done, so the "
                "job may run again"));
  } else if (was_broken) {
    settle(fail(Errc::lease_lost, "lock " + request_.name() +
                                      " was taken away before it was released; another client may "
                                      "have held it at the same time"));
  } else {
    settle({});
  }
}

void LeaseRelease::settle(const Result<void>& outcome) {
  if (!outcome_) {
    outcome_ = outcome;
    hurry_.cancel();
    for (PendingOutcome& caller : callers_) {
      caller.settle(outcome);
    }
  }
}

void LeaseRelease::close(std::unique_ptr<LockDriver>& driver) {
  if (request_.has_driver() && request_.is_given_up() && !outcome_ &&
      !request_.engine.has_failed()) {
    PendingReleases::Release release{.driver = std::move(driver)};
    if (admission_.waits()) {
      release.start = queued_job_done_ ? &LockDriver::finish : &LockDriver::release;
    }
    // A holder has already waited for as long as it chose to, so only a withdrawal delays an exit.
    if (!request_.was_granted()) {
      release.time_left =
          WithdrawalDeadline(request_.cluster, request_.name(), request_.options.timeout);
    }
    request_.engine.pending_releases().add(std::move(release));
  }
  admission_.leave();
  hurry_.cancel();
}

}  // namespace dexlock
