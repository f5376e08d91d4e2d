// The piggybacked promise for a client's next ballot, which lets its next proposal skip the
// prepare.
//
// Invariants:  a promise carries at most one value, because every proposal uses it up or discards
//              it. A promise that an earlier process saved carries only the plain release, because
//              a copy of that process's file may use it too.
// Threads:     a plain value.
#pragma once

#include <optional>
#include <utility>

#include "protocol/paxos/proposer.hpp"
#include "protocol/session/session_setup.hpp"

namespace dexlock {

// This says which promise a proposal may use, if there is one.
enum class PromiseUse { none, own, restored };

// With a queue, a release may become a handover. A saved copy of its promise could then give the
// same ballot a second value.
[[nodiscard]] inline bool saves_promises(const SessionSetup& setup) {
  return setup.saves_promise && !setup.queues;
}

class NextBallot {
 public:
  // The servers have made this promise to this process.
  void keep(std::optional<Sticky> promise) {
    promise_ = std::move(promise);
    kind_ = PromiseUse::own;
  }
  // An earlier process has saved this promise.
  void restore(std::optional<Sticky> promise) {
    promise_ = std::move(promise);
    kind_ = PromiseUse::restored;
  }
  void discard() { promise_.reset(); }

  // Returns the promise if it is of this kind. No promise is left afterward.
  [[nodiscard]] std::optional<Sticky> take(PromiseUse use) {
    std::optional<Sticky> promise = std::exchange(promise_, std::nullopt);
    if (use != kind_) {
      promise.reset();
    }
    return promise;
  }

  // Returns null unless there is a promise of this kind.
  [[nodiscard]] const Sticky* peek(PromiseUse use) const {
    return promise_ && use == kind_ ? &*promise_ : nullptr;
  }

  // Returns the promise, of either kind, if it can carry the plain release of `token`.
  [[nodiscard]] const Sticky* for_plain_release(FencingToken token) const {
    return promise_ && has_plain_release(promise_->base, token) ? &*promise_ : nullptr;
  }

 private:
  std::optional<Sticky> promise_;
  PromiseUse kind_ = PromiseUse::own;
};

}  // namespace dexlock
