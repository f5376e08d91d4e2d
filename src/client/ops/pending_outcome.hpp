// Somebody waits for the outcome of what is under way, maybe for a limited time only.
//
// Invariants:  `done` is called once, from the loop, never from inside a call.
// Threads:     the event loop's.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <utility>

#include "client/engine/async_operation.hpp"
#include "client/engine/runtime.hpp"
#include "client/ops/operation_deadline.hpp"

namespace dexlock {

class PendingOutcome {
 public:
  PendingOutcome(Runtime& runtime, Completion<void> done)
      : runtime_(runtime), timer_(runtime, [this] { on_timer(); }), done_(std::move(done)) {}

  // After `limit` the outcome is what `late` says then.
  void expire_after(std::chrono::milliseconds limit, std::function<Error()> late) {
    late_ = std::move(late);
    deadline_.reset();
    timer_.set_after(limit);
  }
  void expire_at(OperationDeadline deadline, std::function<Error()> late) {
    expire_after(deadline.next_check(), std::move(late));
    deadline_ = std::make_unique<OperationDeadline>(std::move(deadline));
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
  void on_timer() {
    const auto left = deadline_ ? deadline_->next_check() : std::chrono::milliseconds(0);
    if (left.count() > 0) {
      timer_.set_after(left);
    } else {
      settle(std::unexpected(late_()));
    }
  }

  Runtime& runtime_;
  Timer timer_;
  Completion<void> done_;
  std::function<Error()> late_;
  std::unique_ptr<OperationDeadline> deadline_;
};

}  // namespace dexlock
