// Carries what an owner's call has learned about slow servers over to the owner's next call.
//
// Threads: the event loop's, during the owner's turn.
#pragma once

#include <algorithm>
#include <chrono>

#include "client/engine/cluster.hpp"
#include "client/engine/quorum_status.hpp"
#include "client/ops/owner_operations.hpp"

namespace dexlock {

class AssumedDelay {
 public:
  using Duration = std::chrono::milliseconds;

  // Applies the saved delay to `cluster`, which must not be open yet.
  AssumedDelay(Cluster& cluster, const OwnedLock& lock)
      : cluster_(cluster), lock_(lock), delay_(lock.state.assumed_delay()) {
    cluster_.servers().assume_delay(delay_);
  }

  // The call has needed at least a handshake and one reply.
  void note_answer() const {
    const auto took = std::chrono::ceil<Duration>(cluster_.runtime().steady_now() - began_);
    save(took < kFirst ? Duration() : std::min(delay_, took / 2));
  }

  void note_no_answer(Duration timeout) const {
    const bool has_timed_out = is_quorum_hopeless(cluster_, lock_.name, began_) &&
                               !is_quorum_refused(cluster_, lock_.name, began_);
    if (!cluster_.servers().is_local() &&
        (has_timed_out || may_only_be_slow(cluster_, lock_.name))) {
      save(std::min({std::max(kFirst, 3 * delay_), timeout / 3, kLongest}));
    }
  }

 private:
  static constexpr Duration kFirst{1'000};
  static constexpr Duration kLongest{60'000};

  void save(Duration delay) const {
    if (delay != delay_) {
      lock_.state.set_assumed_delay(delay);
    }
  }

  Cluster& cluster_;
  const OwnedLock& lock_;
  Duration delay_;
  SteadyTime began_ = cluster_.runtime().steady_now();
};

}  // namespace dexlock
