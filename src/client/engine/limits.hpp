// Limits that leases of programs and calls of scripts share.
#pragma once

#include <chrono>

namespace dexlock {

// The shortest lease that anybody may ask for.
inline constexpr std::chrono::milliseconds kShortestLease{100};
// How long a release is waited for that nobody asks the outcome of.
inline constexpr std::chrono::milliseconds kTidyLimit{1'000};

}  // namespace dexlock
