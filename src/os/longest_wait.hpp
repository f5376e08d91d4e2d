// "For ever", which callers may say as milliseconds::max(), in a length that clocks can count:
// beyond it a sum in nanoseconds is a moment long ago.
#pragma once

#include <algorithm>
#include <chrono>

namespace dexlock {

inline constexpr std::chrono::milliseconds kLongestWait = std::chrono::years(100);

[[nodiscard]] constexpr std::chrono::milliseconds countable(std::chrono::milliseconds limit) {
  return std::min(limit, kLongestWait);
}

}  // namespace dexlock
