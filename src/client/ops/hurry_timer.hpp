// Hurries the connections of a cluster while an operation with a deadline waits for the servers.
// See GroupDiscovery::hurry().
//
// Threads: the event loop's.
#pragma once

#include "client/engine/cluster.hpp"

namespace dexlock {

class HurryTimer {
 public:
  explicit HurryTimer(Cluster& cluster) : cluster_(cluster) {}

  // Nothing happens until half of `limit` has passed, unless hurry() is called.
  void start(SteadyTime::duration limit) {
    const SteadyTime now = cluster_.runtime().steady_now();
    deadline_ = now + limit;
    timer_.set(now + hurried_pause(limit));
  }
  void hurry() {
    if (const SteadyTime now = cluster_.runtime().steady_now(); now < deadline_) {
      cluster_.discovery().hurry(deadline_);
      timer_.set(now + hurried_pause(deadline_ - now));
    }
  }
  void cancel() { timer_.cancel(); }

 private:
  Cluster& cluster_;
  SteadyTime deadline_{};
  Timer timer_{cluster_.runtime(), [this] { hurry(); }};
};

}  // namespace dexlock
