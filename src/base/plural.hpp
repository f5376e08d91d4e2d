// Puts a number and a noun together for a message.
//
// Threads: a pure function.
#pragma once

#include <concepts>
#include <string>
#include <string_view>

namespace dexlock {

// Returns "1 lock" or "2 locks". The noun must form its plural with an s.
[[nodiscard]] std::string plural(std::integral auto count, std::string_view noun) {
  return std::to_string(count) + ' ' + std::string(noun) + (count == 1 ? "" : "s");
}

}  // namespace dexlock
