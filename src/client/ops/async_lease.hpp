// A lease whose changes can be started without blocking. Every lease that the library returns is of
// this kind.
//
// Threads: any. A completion is called from the event loop, or at once if an argument is invalid.
//          The lease must exist until then.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>

#include "client/engine/async_operation.hpp"
#include "client/ops/time_limit.hpp"
#include "dexlock/job_outcome.hpp"
#include "dexlock/lease.hpp"
#include "protocol/record/terms.hpp"

namespace dexlock {

class AsyncLease : public Lease {
 public:
  virtual void start_release(TimeLimit limit, Completion<void> done) = 0;
  virtual void start_set_value(std::string text, TimeLimit limit, Completion<void> done) = 0;
  virtual void start_fenced(TimeLimit limit, Completion<void> done) = 0;
  virtual void start_answer(std::string text, TimeLimit limit, Completion<void> done) = 0;
  // After this, the destructor leaves the lock to expire instead of releasing it.
  virtual void abandon() = 0;
  // Returns what the servers have reported while a renewal is overdue, with " | " before each.
  [[nodiscard]] virtual std::string renewal_problems() const { return {}; }
  virtual void note_job_done() {}
  virtual void note_outcome(const JobOutcome& outcome) = 0;
};

using LeasePointer = std::unique_ptr<AsyncLease>;

// Starts to acquire one lock. It is called on the event loop, and completes there.
using AcquireOne =
    std::function<void(LeaseOptions options, std::stop_token stop, Completion<LeasePointer> done)>;

}  // namespace dexlock
