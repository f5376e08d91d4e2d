// The token floor as the plain-file store names it: `-` if there is none, and otherwise
// `-EPOCH-COUNT-ROUND`. The store replies with this text for a lock that does not exist, and
// creates a lock only if the client repeats the text.
//
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "protocol/paxos/token_floor.hpp"

namespace dexlock {

// A floor of another epoch counts as none. Returns nothing if the text is invalid.
[[nodiscard]] std::optional<TokenFloor> parse_files_floor(std::string_view text, Epoch epoch);
// Returns EPOCH-COUNT-ROUND.
[[nodiscard]] std::string files_floor_name(const TokenFloor& floor, Epoch epoch);

}  // namespace dexlock
