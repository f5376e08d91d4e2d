#include "protocol/paxos/ballot.hpp"

#include <array>

#include "base/fields.hpp"

namespace dexlock {

Ballot end_of_round(std::uint32_t epoch, std::uint64_t round) {
  constexpr auto kPartMax = static_cast<std::uint32_t>(kSmallNumberMax);
  return Ballot{.epoch = epoch, .round = round, .proposer = {kPartMax, kPartMax}, .fast = 1};
}

std::string ballot_text(const Ballot& ballot) {
  std::string out;
  append_ballot(out, ballot);
  return out;
}

void append_ballot(std::string& out, const Ballot& ballot) {
  append(out, ballot.epoch, '.', ballot.round, '.', ballot.proposer.high, '.', ballot.proposer.low,
         '.', ballot.fast);
}

[[gnu::flatten]] std::optional<Ballot> parse_ballot(std::string_view text) {
  constexpr std::array<std::uint64_t, 5> kLimits{kSmallNumberMax, kRoundMax, kSmallNumberMax,
                                                 kSmallNumberMax, 1};
  std::array<std::uint64_t, 5> numbers{};
  for (std::size_t i = 0; i < numbers.size(); ++i) {
    if (i > 0 && !text.starts_with('.')) {
      return std::nullopt;
    }
    text.remove_prefix(i > 0 ? 1 : 0);
    const auto number = take_number(text, kLimits[i]);
    if (!number) {
      return std::nullopt;
    }
    numbers[i] = *number;
  }
  if (!text.empty() || numbers[0] == 0) {
    return std::nullopt;
  }
  const auto small = [&numbers](std::size_t i) { return static_cast<std::uint32_t>(numbers[i]); };
  return Ballot{small(0), numbers[1], {small(2), small(3)}, small(4)};
}

}  // namespace dexlock
