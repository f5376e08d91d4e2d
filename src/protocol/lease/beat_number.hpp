// Heartbeat numbers follow the holder's clock, so that a restored or copied state file repeats none
// of them. On the holder's own machine they tell how old a heartbeat is.
//
// Threads: constants.
#pragma once

#include <chrono>

#include "base/instant.hpp"

namespace dexlock {

inline constexpr Nanoseconds kBeatUnit = std::chrono::milliseconds(100);  // since boot

}  // namespace dexlock
