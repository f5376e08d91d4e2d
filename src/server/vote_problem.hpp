// Explains why a server has no vote, as far as the server itself can know.
//
// Threads: pure function.
#pragma once

#include <optional>
#include <string>

#include "protocol/paxos/assembly.hpp"
#include "protocol/wire/where.hpp"

namespace dexlock {

// Returns one line, or an empty string if the server votes or is waiting for its first group.
// `expected` is where a client last expected it to vote (client/engine/exclusion_notice.hpp).
[[nodiscard]] std::string vote_problem(const ServerIdentity& identity,
                                       const std::optional<Where>& expected);

}  // namespace dexlock
