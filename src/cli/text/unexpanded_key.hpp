// Recognizes a --once key that a shell was meant to expand. Such a key never changes, so the job
// would run once and then be skipped indefinitely.
//
// Threads: any.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace dexlock {

// Returns a warning if the key contains $(, ${, $NAME in capitals, or a pair of backquotes.
[[nodiscard]] std::optional<std::string> unexpanded_key_warning(std::string_view key);

}  // namespace dexlock
