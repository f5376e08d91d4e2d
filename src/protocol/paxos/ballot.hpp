// Ballots: the totally ordered names of rounds [CASPaxos, Rystsov 2018, section 2.1].
//
// Invariants:  a proposer never sends two values under one classic ballot;
//              between a classic ballot and its fast child lies no other ballot.
// Threads:     plain values.      Never does: draw the random part of a proposer id.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "protocol/record/ids.hpp"

namespace dexlock {

struct Ballot {
  std::uint32_t epoch = 1;
  std::uint64_t round = 0;
  ProposerId proposer;
  std::uint32_t fast = 0;  // 1: the fast child of the classic ballot that is equal but for this
  friend constexpr auto operator<=>(const Ballot&, const Ballot&) = default;
};

// At a million rounds a second, a lock would reach this number after 146,000 years.
inline constexpr std::uint64_t kRoundMax = (std::uint64_t{1} << 62) - 1;

// A server refuses a prepare that is further above its promise, so that one faulty prepare cannot
// use up the numbers. A server that was down for years is still within this distance.
inline constexpr std::uint64_t kRoundStepMax = std::uint64_t{1} << 40;

// The virtual ballot at which a record that is absent "was accepted" as free.
constexpr Ballot zero_ballot(Epoch epoch) {
  return Ballot{.epoch = static_cast<std::uint32_t>(epoch.value)};
}

// Returns a ballot that is above every ballot of this round that a client can propose.
[[nodiscard]] Ballot end_of_round(std::uint32_t epoch, std::uint64_t round);

// epoch.round.high.low.fast
[[nodiscard]] std::string ballot_text(const Ballot& ballot);
void append_ballot(std::string& out, const Ballot& ballot);
[[nodiscard]] std::optional<Ballot> parse_ballot(std::string_view text);

}  // namespace dexlock
