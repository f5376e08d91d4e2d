// The base of every lease that the library returns. Its changes can be started without blocking,
// and the blocking functions of Lease wait for them.
//
// Threads: any. A completion is called from the event loop, or at once if an argument is invalid.
//          The lease must exist until then.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <type_traits>

#include "client/engine/engine_handle.hpp"
#include "client/ops/time_limit.hpp"
#include "dexlock/job_outcome.hpp"
#include "dexlock/lease.hpp"

namespace dexlock {

struct Alter;

class AsyncLease : public Lease {
 public:
  virtual void start_release(TimeLimit limit, Completion<void> done) = 0;
  virtual void start_set_value(std::string text, TimeLimit limit, Completion<void> done) = 0;
  // Records in the lock that the previous holder can no longer do any work.
  virtual void start_fenced(TimeLimit limit, Completion<void> done) = 0;
  // Stores the holder's reply to a release request.
  virtual void start_answer(std::string text, TimeLimit limit, Completion<void> done) = 0;
  // After this, the destructor leaves the lock to expire instead of releasing it.
  virtual void abandon() = 0;
  // Returns what the servers have reported while a renewal is overdue, with " | " before each.
  [[nodiscard]] virtual std::string renewal_problems() const { return {}; }
  [[nodiscard]] virtual bool runs_other_command() const { return false; }
  virtual void note_job_done() {}  // The release then records the job as done.
  virtual void note_outcome(const JobOutcome& outcome) = 0;
  // Only a lease on a single lock supports this. See Session::amend_on_release().
  virtual void amend_on_release(const Alter& /*amendment*/) {}
  // Destroys `object` together with the lease. A later call replaces it.
  void attach(std::shared_ptr<void> object) { attached_ = std::move(object); }

  Result<void> release(std::chrono::milliseconds limit) override {
    return wait([&](auto done) { start_release(limit, std::move(done)); });
  }
  Result<void> set_value(std::string text, std::chrono::milliseconds limit) final {
    return wait([&](auto done) { start_set_value(std::move(text), limit, std::move(done)); });
  }
  Result<void> fenced(std::chrono::milliseconds limit) final {
    return previous() ? wait([&](auto done) { start_fenced(limit, std::move(done)); })
                      : Result<void>();
  }
  Result<void> answer(std::string text, std::chrono::milliseconds limit) {
    return wait([&](auto done) { start_answer(std::move(text), limit, std::move(done)); });
  }

 protected:
  explicit AsyncLease(std::shared_ptr<EngineHandle> engine) : engine_(std::move(engine)) {}

  template <class Start>
  Result<void> wait(const Start& start) {
    return wait_outside_callback<void>(*engine_, start);
  }

  const std::shared_ptr<EngineHandle> engine_;

 private:
  std::shared_ptr<void> attached_;
};

// Returns null if `lease` is a program's own subclass of Lease. Only this function tests the type.
template <class L>
[[nodiscard]] auto* library_lease(L* lease) {
  return dynamic_cast<std::conditional_t<std::is_const_v<L>, const AsyncLease, AsyncLease>*>(lease);
}

using LeasePointer = std::unique_ptr<AsyncLease>;

// Starts to acquire one lock. It is called on the event loop, and completes there.
using AcquireOne =
    std::function<void(LeaseOptions options, std::stop_token stop, Completion<LeasePointer> done)>;

}  // namespace dexlock
