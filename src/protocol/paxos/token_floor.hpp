// The token floor lets a server remove the record of a free lock. It is one pair of numbers for the
// whole store, and stands in for every record that was removed in the current epoch. The rule and
// its proof are in docs/internals/protocol.md, under "Removing unused locks".
//
// Invariants:  a store's floor never goes down within an epoch.
// Threads:     plain values and pure functions.
#pragma once

#include <cstdint>

#include "protocol/paxos/message.hpp"
#include "protocol/record/record_fields.hpp"

namespace dexlock {

struct TokenFloor {
  std::uint64_t count = 0;  // A lock without a value counts its grants from here.
  std::uint64_t round = 0;  // A lock without a record is promised up to the end of this round.
  friend bool operator==(const TokenFloor&, const TokenFloor&) = default;

  [[nodiscard]] bool is_set() const { return round > 0; }
};

// These limit the round of a floor, and how far one step raises it.
inline constexpr std::uint64_t kFloorRoundLimit = (std::uint64_t{1} << 31) - 1;
inline constexpr std::uint64_t kFloorRoundStep = std::uint64_t{1} << 16;

// Every new lock starts at the floor, so the floor may use up only half of the numbers. A lock
// whose numbers are higher keeps its record.
inline constexpr TokenFloor kFloorMax{.count = kTokenCountMax / 2, .round = kFloorRoundLimit / 2};

// Returns the higher count and the higher round.
[[nodiscard]] TokenFloor highest_of(const TokenFloor& a, const TokenFloor& b);

// Returns the floor that all members are to reach next on the way from `lowest` to `target`. If the
// rounds of two members were too far apart, one would refuse the ballots that the other demands.
[[nodiscard]] TokenFloor next_floor(const TokenFloor& lowest, const TokenFloor& target);

// Returns the lowest floor that can stand in for a lock in this state.
[[nodiscard]] TokenFloor floor_for(const State& state);

// Returns the free record that a server reports when it promises a ballot for a lock without a
// value. Its operation ID depends on the server, so that older clients never conclude that a
// majority has chosen it.
[[nodiscard]] Record floor_record(const TokenFloor& floor, const BootId& boot);

// Returns true if a server with this state and floor may remove the record. The caller must know
// that every member has accepted `everywhere` and has a floor of at least floor_for() its value.
[[nodiscard]] bool may_remove(const State& state, const TokenFloor& floor,
                              const Ballot& everywhere);

}  // namespace dexlock
