// Adds up the forward steps of the wall clock against the monotonic clock. On a system whose
// monotonic clock stops during sleep, such a step is the only sign that the machine has slept.
//
// Invariants:  the sum never decreases. A race may count a step twice, but never loses one.
// Threads:     any, in any process that has mapped the object. All-zero bytes are a valid object.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>

#include "base/instant.hpp"

namespace dexlock {

// Returns the wall time minus the monotonic time.
[[nodiscard]] Nanoseconds wall_offset();

class WallSteps {
 public:
  // Smaller differences may come from reading two clocks. They count once they have added up.
  static constexpr Nanoseconds kTolerance = std::chrono::milliseconds(2);
  // This ends any lease. A clock that is corrected by years must not use up the heartbeat numbers.
  static constexpr Nanoseconds kLongestStep = std::chrono::days(50);
  // After a sleep, the wall clock is set from a hardware clock that counts only whole seconds.
  static constexpr Nanoseconds kResolution = std::chrono::seconds(1);

  // Returns the sum so far. `read_offset` works like wall_offset().
  template <class ReadOffset>
  Nanoseconds update(const ReadOffset& read_offset) {
    std::int64_t known = offset_.load();
    const std::int64_t offset = read_offset().count();
    const Nanoseconds step(offset - known);
    if (std::chrono::abs(step) > kTolerance) {
      if (known != 0 && step.count() > 0) {
        const Nanoseconds error = step >= kResolution ? 2 * kResolution : Nanoseconds(0);
        sum_ += std::min(step + error, kLongestStep).count();
      }
      offset_.compare_exchange_strong(known, offset);
    }
    return Nanoseconds(sum_.load());
  }

 private:
  static_assert(std::atomic<std::int64_t>::is_always_lock_free);

  std::atomic<std::int64_t> offset_ = 0;  // This is 0 before the first update.
  std::atomic<std::int64_t> sum_ = 0;
};

}  // namespace dexlock
