// The stored wall-clock time at which the wait after a failover began. A witness, whose wait is
// shorter than the root's, stores an earlier time.
//
// Threads: pure functions.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/fields.hpp"
#include "client/backends/cas/rules/cas_root.hpp"

namespace dexlock {

inline constexpr const char* kCasWaitKey = "wait";

[[nodiscard]] inline std::string wait_start_prefix(const CasRoot& root) {
  return "dex-lock-wait-1 " + std::to_string(root.generation) + ' ';
}

[[nodiscard]] inline std::string wait_start_text(const CasRoot& root,
                                                 std::chrono::milliseconds began) {
  return wait_start_prefix(root) + std::to_string(std::max<std::int64_t>(began.count(), 0));
}

// Returns the start of the latest wait in any generation, or zero.
[[nodiscard]] inline std::chrono::milliseconds wait_start_in(std::string_view text) {
  return std::chrono::milliseconds(
      parse_number(text.substr(text.rfind(' ') + 1), INT64_MAX).value_or(0));
}

// Returns zero if no client has started to wait, or if that client should have finished by now.
[[nodiscard]] inline std::chrono::milliseconds remaining_failover_wait(
    const CasRoot& root, std::string_view text, std::chrono::milliseconds now) {
  using std::chrono::milliseconds;
  if (!text.starts_with(wait_start_prefix(root))) {
    return {};
  }
  return root.longest - std::clamp(now - wait_start_in(text), milliseconds(0), root.longest);
}

}  // namespace dexlock
