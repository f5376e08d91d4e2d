// Recognizes a --once key that a shell was meant to expand. Such a key never changes, so the job
// would run once and then be skipped indefinitely. A file name can look the same, so it runs once.
//
// Threads: any.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace dexlock {

// Returns the error that replaces the skip of a finished job, if its key contains $(, ${, $NAME in
// capitals, a pair of backquotes or a date format.
[[nodiscard]] std::optional<std::string> unexpanded_key_error(std::string_view key);

}  // namespace dexlock
