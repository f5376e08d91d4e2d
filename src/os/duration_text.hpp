// Durations as people write them and dex-lock prints them: 500ms, 90min, 2H, 1h 30m, 2 hours, 1w.
// A number without a unit means seconds.
//
// Invariants:  whatever is accepted lies within the given limits, and is zero only if zero was
//              written.
// Threads:     pure functions.
#pragma once

#include <chrono>
#include <string>
#include <string_view>

#include "dexlock/error.hpp"

namespace dexlock {

// Durations travel as milliseconds below 2^31.
inline constexpr std::chrono::milliseconds kDurationMax{2'147'483'647};

struct DurationLimits {
  std::chrono::milliseconds min{0};
  std::chrono::milliseconds max{kDurationMax};
};

// bad_argument for anything else, in one line that begins with `what` ("TIMEOUT", "--wait").
Result<std::chrono::milliseconds> parse_duration(std::string_view text, DurationLimits limits,
                                                 std::string_view what);

// Parses a duration of up to ten years. The result is rounded up to seconds.
Result<std::chrono::seconds> parse_idle_time(std::string_view text, std::chrono::seconds min,
                                             std::string_view what);

// For people: "0 s", "500 ms", "2.5 s", "2 min", "1 h 30 min".
std::string duration_text(std::chrono::milliseconds duration);

}  // namespace dexlock
