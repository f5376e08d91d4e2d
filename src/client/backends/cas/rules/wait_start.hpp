// The stored wall-clock time at which the first client began to wait after a failover.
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

[[nodiscard]] inline std::string wait_start_prefix(const CasRoot& root) {
  return "dex-lock-wait-1 " + std::to_string(root.generation) + ' ';
}

[[nodiscard]] inline std::string wait_start_text(const CasRoot& root,
                                                 std::chrono::milliseconds now) {
  return wait_start_prefix(root) + std::to_string(now.count());
}

// Returns zero if no client has started to wait, or if that client should have finished by now.
[[nodiscard]] inline std::chrono::milliseconds remaining_failover_wait(
    const CasRoot& root, std::string_view text, std::chrono::milliseconds now) {
  using std::chrono::milliseconds;
  const std::string prefix = wait_start_prefix(root);
  if (!text.starts_with(prefix)) {
    return {};
  }
  const milliseconds began(parse_number(text.substr(prefix.size()), INT64_MAX).value_or(0));
  return root.longest - std::clamp(now - began, milliseconds(0), root.longest);
}

}  // namespace dexlock
