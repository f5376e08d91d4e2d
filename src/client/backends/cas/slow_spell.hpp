// Decides when a store is too slow for a queue. Each ticket write can cost the holder a race, and
// a holder has no time for that if its lease lasts only a few calls. Waiters then only read.
//
// Threads: a plain value.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>

#include "client/engine/timer.hpp"

namespace dexlock {

class SlowSpell {
 public:
  static constexpr std::chrono::seconds kSlowCall{1};

  void on_read(SteadyTime began, SteadyTime now) {
    if (is_slow(now - began, delayed_reads_)) {
      extend(now - began, now, kAfterOneCall);
    }
  }

  // If only writes are slow, the next write is the only way to learn that they have recovered.
  void on_write(SteadyTime began, SteadyTime now) {
    const bool slow = is_slow(now - began, delayed_writes_);
    if (slow) {
      extend(now - began, now, last_write_was_slow_ ? kAfterTwoWrites : kAfterOneCall);
    }
    last_write_was_slow_ = slow;
  }

  [[nodiscard]] bool endangers(std::chrono::milliseconds lease, std::size_t waiters,
                               SteadyTime now) const {
    const int calls = delay_ > kSlowCall
                          ? kCallsPerLease
                          : std::min(kCallsPerLease, kCallsPerWaiter * static_cast<int>(waiters));
    return now < until_ && calls * delay_ > lease;
  }

 private:
  static constexpr int kCallsPerLease = 40;
  // A spell lasts this many times as long as the slow call.
  static constexpr int kAfterOneCall = 3;
  static constexpr int kAfterTwoWrites = 20;

  // A shorter delay endangers a short lease, but only if it persists and many waiters write.
  static constexpr int kCallsPerWaiter = 8;
  static constexpr std::chrono::milliseconds kDelayedCall{80};
  static constexpr int kDelayedCallsInARow = 3;

  static bool is_slow(std::chrono::nanoseconds took, int& in_a_row) {
    in_a_row = took > kDelayedCall ? std::min(in_a_row + 1, kDelayedCallsInARow) : 0;
    return took > kSlowCall || in_a_row == kDelayedCallsInARow;
  }

  void extend(std::chrono::nanoseconds took, SteadyTime now, int times) {
    // A spell that keeps being extended must still forget an old peak.
    delay_ = now < peak_until_ ? std::max(delay_, took) : took;
    if (2 * took >= delay_) {
      peak_until_ = std::max(peak_until_, now + times * took);
    }
    until_ = std::max(until_, now + times * took);
  }

  std::chrono::nanoseconds delay_{};
  SteadyTime peak_until_;
  SteadyTime until_;
  int delayed_reads_ = 0;
  int delayed_writes_ = 0;
  bool last_write_was_slow_ = false;
};

}  // namespace dexlock
