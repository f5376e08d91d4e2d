// Releases a lease, or withdraws a request that has failed and that the servers may still grant.
//
// Invariants:  the first outcome counts. Every caller receives it, unless its own limit ends first.
// Threads:     the event loop's.
#pragma once

#include <list>

#include "client/ops/hurry_timer.hpp"
#include "client/ops/lock_request.hpp"
#include "client/ops/pending_outcome.hpp"

namespace dexlock {

class LeaseRelease {
 public:
  explicit LeaseRelease(const LockRequest& request) : request_(request) {}

  // Passes the outcome to `done`. Returns false if it is known already, so start() is not needed.
  [[nodiscard]] bool add_caller(TimeLimit limit, Completion<void> done);
  // Sends a withdrawal immediately, and a release as soon as the servers have room for it.
  void start(bool job_done);
  void on_released(const Released& released);
  void settle(const Result<void>& outcome);
  // If the release is not confirmed yet, the engine takes `driver` and keeps trying.
  void close(std::unique_ptr<LockDriver>& driver);

 private:
  void send(bool job_done);

  const LockRequest& request_;
  HurryTimer hurry_{request_.cluster};
  Admission::Entry admission_;
  std::list<PendingOutcome> callers_;
  std::optional<Result<void>> outcome_;
  bool queued_job_done_ = false;  // The release that waits for admission records the job as done.
  bool sent_job_done_ = false;
};

}  // namespace dexlock
