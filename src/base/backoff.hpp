// Exponential backoff.
//
// Threads: pure function.
#pragma once

#include <algorithm>
#include <cstdint>

namespace dexlock {

// Returns `first`, doubled once for each failure, but at most `doublings_max` times.
template <typename Delay>
[[nodiscard]] constexpr Delay doubled(Delay first, std::uint32_t failures,
                                      std::uint32_t doublings_max) {
  return first * (1U << std::min(failures, doublings_max));
}

}  // namespace dexlock
