// Recognizes environment variables that were probably meant to be DEXLOCK_SERVERS or DEXLOCK_CONF.
// Ignoring such a variable would select different locks than the user intended.
//
// Threads: any.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace dexlock {

// Returns the variable that `name` was probably meant to be. Returns nothing for a correct name and
// for an unrelated one.
[[nodiscard]] std::optional<std::string_view> intended_variable(std::string_view name);

// Returns a message about the first misnamed variable in the environment that is not empty.
[[nodiscard]] std::optional<std::string> misnamed_variable_text();

}  // namespace dexlock
