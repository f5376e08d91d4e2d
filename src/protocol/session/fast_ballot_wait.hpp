// How long a fast ballot waits for the votes that it needs beyond a majority. Giving up too early
// costs two more round trips, and two more syncs on each server.
#pragma once

#include <algorithm>
#include <chrono>

#include "base/instant.hpp"

namespace dexlock {

// On busy servers, a vote is often late, and a classic ballot would add to their load.
inline constexpr int kJittersAwaited = 8;

// The wait begins when a majority has replied, which has taken `so_far`.
[[nodiscard]] constexpr Nanoseconds fast_ballot_wait(Nanoseconds so_far, Nanoseconds jitter) {
  constexpr Nanoseconds kShortestWait = std::chrono::milliseconds(5);
  constexpr Nanoseconds kLongestJitterWait = std::chrono::milliseconds(100);
  return std::max({so_far / 6, std::clamp(so_far, kShortestWait, 2 * kShortestWait),
                   std::min(kJittersAwaited * jitter, kLongestJitterWait)});
}

}  // namespace dexlock
