// The free text that users store in a lock's record: its value, and one-line notes and messages.
//
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "dexlock/error.hpp"
#include "dexlock/value.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

[[nodiscard]] std::optional<StoredValue> stored_value(const Record& record);

// bad_argument: it is too long.
[[nodiscard]] Result<void> check_value(const std::string& text);

// bad_argument: several lines, or too long. `what` it is, as "the note".
[[nodiscard]] Result<void> check_line(std::string_view what, const std::string& text);

[[nodiscard]] Result<void> check_reservation_key(const std::string& key);
// This also accepts an empty text, which stands for no key.
[[nodiscard]] Result<void> check_optional_key(const std::string& key);

}  // namespace dexlock
