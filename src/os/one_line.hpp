// Makes text from a user or another host safe to insert into a line of output.
//
// Threads: pure function.
#pragma once

#include <algorithm>
#include <string>

#include "base/quoted_text.hpp"

namespace dexlock {

// Replaces control characters with `?`, so the text cannot start a new line or an escape sequence.
[[nodiscard]] inline std::string one_line(std::string text) {
  std::ranges::replace_if(text, is_control, '?');
  return text;
}

}  // namespace dexlock
