// The clock that people read. It may be set at any moment: nothing is decided by it alone.
//
// Threads: any.
#pragma once

#include <chrono>

namespace dexlock {

// Both return the time since 1970.
inline std::chrono::milliseconds unix_time_of(std::chrono::system_clock::time_point time) {
  return std::chrono::floor<std::chrono::milliseconds>(time.time_since_epoch());
}
inline std::chrono::milliseconds wall_time() {
  return unix_time_of(std::chrono::system_clock::now());
}

}  // namespace dexlock
