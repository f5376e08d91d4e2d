// A store that is closed to new names takes part in nothing about a lock that it has never heard
// of: while all locks move to other lock servers, nobody begins to use one on the old ones.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>

#include "protocol/paxos/message.hpp"

namespace dexlock {

constexpr std::string_view kRefusesNewNames =
    "refuses new lock names because its locks are migrating ";

// The answer to whoever comes with such a name. `where_to`: as it was closed with.
[[nodiscard]] inline Fault closed_to_new_names(std::string_view where_to) {
  return Fault{FaultKind::denied, std::string(kRefusesNewNames) + std::string(where_to) +
                                      "; switch your configuration to the new lock servers"};
}

// A migration has already read the token floor, so the floor must not rise any more.
[[nodiscard]] inline Fault cannot_prune_closed(std::string_view where_to) {
  return Fault{FaultKind::denied, "cannot be pruned because its locks are migrating " +
                                      std::string(where_to) +
                                      "; finish or undo the migration first"};
}

}  // namespace dexlock
