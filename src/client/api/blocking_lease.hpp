// Implements the blocking functions of a lease by waiting for its asynchronous ones.
//
// Threads: as Lease.
#pragma once

#include <memory>
#include <utility>

#include "client/engine/engine_handle.hpp"
#include "client/ops/async_lease.hpp"
#include "os/mutex.hpp"
#include "os/platform/events.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock {

// Blocks until `start` has called its completion. Refuses to block the event loop.
template <class T, class Start>
[[nodiscard]] Result<T> wait_outside_callback(
    EngineHandle& engine, const Start& start,
    ProgramCallbacks callbacks = ProgramCallbacks::possible) {
  if (engine.in_callback()) {
    return fail(Errc::bad_argument,
                "this function blocks and must not be called from a dex-lock callback");
  }
  return engine.result_of<T>(start, callbacks);
}

class BlockingLease : public AsyncLease {
 public:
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

  // The descriptor is created on demand, because there may be more leases than descriptors.
  int loss_fd() const final {
    const MutexLock lock(mutex_);
    if (!signal_ || signal_->waker.fd() < 0) {
      signal_ = std::make_unique<LossSignal>(lost_token());
    }
    return signal_->waker.fd();
  }

 protected:
  explicit BlockingLease(std::shared_ptr<EngineHandle> engine) : engine_(std::move(engine)) {}

  template <class Start>
  Result<void> wait(const Start& start) {
    return wait_outside_callback<void>(*engine_, start);
  }

  const std::shared_ptr<EngineHandle> engine_;

 private:
  struct LossSignal {
    explicit LossSignal(const std::stop_token& lost) : on_loss(lost, [this] { waker.wake(); }) {}
    Waker waker;
    std::stop_callback<std::function<void()>> on_loss;
  };

  mutable Mutex mutex_;
  mutable std::unique_ptr<LossSignal> signal_ GUARDED_BY(mutex_);
};

}  // namespace dexlock
