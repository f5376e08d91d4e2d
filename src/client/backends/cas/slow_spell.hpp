// Decides when a store is too slow for a queue. Each ticket write can cost the holder a race, and
// a holder has no time for that if its lease lasts only a few calls. Waiters then only read.
//
// Threads: a plain value.
#pragma once

#include <algorithm>
#include <chrono>

#include "client/engine/timer.hpp"

namespace dexlock {

class SlowSpell {
 public:
  static constexpr std::chrono::seconds kSlowCall{1};

  void on_read(SteadyTime began, SteadyTime now) { extend(now - began, now, kAfterOneCall); }

  // If only writes are slow, the next write is the only way to learn that they have recovered.
  void on_write(SteadyTime began, SteadyTime now) {
    extend(now - began, now, last_write_was_slow_ ? kAfterTwoWrites : kAfterOneCall);
    last_write_was_slow_ = now - began > kSlowCall;
  }

  [[nodiscard]] bool endangers(std::chrono::milliseconds lease, SteadyTime now) const {
    return now < until_ && kCallsPerLease * delay_ > lease;
  }

 private:
  static constexpr int kCallsPerLease = 40;
  // A spell lasts this many times as long as the slow call.
  static constexpr int kAfterOneCall = 3;
  static constexpr int kAfterTwoWrites = 20;

  void extend(std::chrono::nanoseconds took, SteadyTime now, int times) {
    if (took > kSlowCall) {
      delay_ = now < until_ ? std::max(delay_, took) : took;
      until_ = std::max(until_, now + times * took);
    }
  }

  std::chrono::nanoseconds delay_{};
  SteadyTime until_;
  bool last_write_was_slow_ = false;
};

}  // namespace dexlock
