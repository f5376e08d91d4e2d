#include "protocol/paxos/ballot.hpp"

#include <array>

#include "base/fields.hpp"

namespace dexlock {

Ballot end_of_round(std::uint32_t epoch, std::uint32_t round) {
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
  std::array<std::uint32_t, 5> numbers{};
  for (std::size_t i = 0; i < numbers.size(); ++i) {
    if (i > 0 && !text.starts_with('.')) {
      return std::nullopt;
    }
    text.remove_prefix(i > 0 ? 1 : 0);
    const auto number = take_number(text, i == 4 ? 1 : kSmallNumberMax);
    if (!number) {
      return std::nullopt;
    }
    numbers[i] = static_cast<std::uint32_t>(*number);
  }
  if (!text.empty() || numbers[0] == 0) {
    return std::nullopt;
  }
  return Ballot{numbers[0], numbers[1], {numbers[2], numbers[3]}, numbers[4]};
}

}  // namespace dexlock
