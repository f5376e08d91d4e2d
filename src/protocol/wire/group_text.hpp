// A group as text: what a store notes of it, what is asked of a server, what its members decide.
//
//   GROUP EPOCH MEMBERS                       in the first epoch
//   GROUP EPOCH MEMBERS ADDRESSES BEFORE      later
//
//   MEMBERS    incarnations, in order: a,b,c
//   ADDRESSES  theirs, each escaped as in base/escape.hpp, or - for none
//   BEFORE     those of the members of the epoch before
//
// Invariants:  one text for one group. Programs that know of no later epochs refuse their texts.
// Threads:     pure functions. Hostile input yields nothing, never a guess.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/paxos/group.hpp"

namespace dexlock {

// Escaped. So two full lists fit into one line with all else.
inline constexpr std::size_t kAddressBytesMax = 400;

[[nodiscard]] std::string group_text(const Group& group);
[[nodiscard]] std::optional<Group> parse_group(std::string_view text);

// At most kServersMax addresses; `-` if there are none.
[[nodiscard]] std::string addresses_text(const std::vector<std::string>& addresses);
[[nodiscard]] std::optional<std::vector<std::string>> parse_addresses(std::string_view text);

}  // namespace dexlock
