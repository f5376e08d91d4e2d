// Somebody waits for the outcome of what is under way, maybe for a limited time only.
//
// Invariants:  `done` is called once, from the loop, never from inside a call.
// Threads:     the event loop's.
#pragma once

#include <chrono>
#include <functional>
#include <utility>

#include "client/engine/async_operation.hpp"
#include "client/engine/runtime.hpp"

namespace dexlock {

class PendingOutcome {
 public:
  PendingOutcome(Runtime& runtime, Completion<void> done)
      : runtime_(runtime),
        timer_(runtime, [this] { settle(std::unexpected(late_())); }),
        done_(std::move(done)) {}

  // After `limit` the outcome is what `late` says then.
  void expire_after(std::chrono::milliseconds limit, std::function<Error()> late) {
    late_ = std::move(late);
    timer_.set_after(limit);
  }

  void cancel_expiry() { timer_.cancel(); }

  [[nodiscard]] bool settled() const { return !done_; }

  // True for the first outcome, which is the one that counts.
  bool settle(Result<void> outcome) {
    if (!done_) {
      return false;
    }
    timer_.cancel();
    runtime_.post([done = std::exchange(done_, {}), outcome = std::move(outcome)]() mutable {
      done(std::move(outcome));
    });
    return true;
  }

 private:
  Runtime& runtime_;
  Timer timer_;
  Completion<void> done_;
  std::function<Error()> late_;
};

}  // namespace dexlock
