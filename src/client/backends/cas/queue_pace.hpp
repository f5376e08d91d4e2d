// Tells a waiter whose polls are costly when to read the lock again. While short jobs follow each
// other, it reads before the queue can have reached it. A long job causes no additional reads.
//
// The times in the history come from the clocks of several hosts, so they are only hints.
//
// Threads: a plain value.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "client/backends/cas/rules/stored_lock.hpp"
#include "client/engine/timer.hpp"

namespace dexlock {

class QueuePace {
 public:
  void observe(const StoredLock& lock, std::chrono::milliseconds wall_time, SteadyTime now) {
    if (count_ == lock.durable.value->count) {
      return;
    }
    count_ = lock.durable.value->count;
    const std::vector<PastHold> holds = lock.history.holds();
    const auto granted = holds.empty() ? wall_time : holds.front().from.value_or(wall_time);
    moved_at_ = now - bounded(wall_time - granted);
    std::vector<std::chrono::milliseconds> lengths;
    for (const PastHold& hold : holds) {
      if (hold.from && hold.to && lengths.size() < kHoldsCounted) {
        lengths.push_back(bounded(*hold.to - *hold.from));
      }
    }
    // A hold includes the time that its waiter overslept, so a mean would keep a slow queue slow.
    std::ranges::sort(lengths);
    hold_ = lengths.empty() ? kLongest : lengths[lengths.size() / 4];
  }

  // The pause doubles with each read that finds no new grant.
  [[nodiscard]] std::chrono::milliseconds pause_at(std::ptrdiff_t position, SteadyTime now) const {
    return std::max(std::max(hold_, kShortestHold) * (position + 1) / 2,
                    std::chrono::ceil<std::chrono::milliseconds>(now - moved_at_));
  }

 private:
  static constexpr std::size_t kHoldsCounted = 7;
  static constexpr std::chrono::milliseconds kShortestHold{10};
  static constexpr std::chrono::milliseconds kLongest{60'000};

  static std::chrono::milliseconds bounded(std::chrono::milliseconds span) {
    return std::clamp(span, std::chrono::milliseconds(0), kLongest);
  }

  std::optional<std::uint64_t> count_;
  SteadyTime moved_at_;
  std::chrono::milliseconds hold_ = kLongest;
};

}  // namespace dexlock
