// Which epoch follows the present one of a group: decided by a change of the record that the group
// keeps under kSuccessorKey, once and for ever.
//
//   GROUP EPOCH                  a line for each, between them a newline
//   INCARNATION ADDRESS          a member
//   - ADDRESS                    a member of the epoch before
//
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "protocol/paxos/group.hpp"
#include "protocol/record/terms.hpp"

namespace dexlock {

struct Change;

[[nodiscard]] std::string successor_text(const Group& next);
[[nodiscard]] std::optional<Group> parse_successor(std::string_view text);

// The first one stands: written anew where one was decided already. `epoch`: the present one.
// Declines with no_room where the addresses are too long for a record, and with gate_closed where
// `next` does not follow the present epoch.
[[nodiscard]] Change decide_successor(const Record& base, const Group& next, Epoch epoch,
                                      const OpId& op);

// Does the same, but the caller has checked that `next` follows the present epoch.
[[nodiscard]] Change record_successor(const Record& base, const Group& next, const OpId& op);

}  // namespace dexlock
