// Free text that a lock's record has room for: one line.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>

#include "dexlock/error.hpp"

namespace dexlock {

// bad_argument: several lines, or too long. `what` it is, as "the note".
[[nodiscard]] Result<void> check_line(std::string_view what, const std::string& text);

}  // namespace dexlock
