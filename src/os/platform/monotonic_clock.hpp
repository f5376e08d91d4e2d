// The clock behind the monotonic time of languages such as Go, Rust and Java.
//
// Threads: any.
#pragma once

#include <chrono>

namespace dexlock {

[[nodiscard]] std::chrono::nanoseconds monotonic_time();

}  // namespace dexlock
