#include "protocol/paxos/choose.hpp"

#include <algorithm>
#include <tuple>

#include "base/invariant.hpp"
#include "protocol/record/quorum.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

bool may_be_chosen(const std::vector<State>& states, const State& vote, std::size_t servers) {
  const auto votes = static_cast<std::size_t>(std::ranges::count_if(states, [&](const State& one) {
    return one.accepted == vote.accepted && one.value == vote.value;
  }));
  return votes + (servers - states.size()) >= fast_quorum(servers);
}

const State* surely_chosen(const std::vector<std::optional<State>>& states) {
  const State* newest = nullptr;
  for (const auto& state : states) {
    // A value that was copied from an earlier epoch is no vote.
    if (!state || state->copied || (newest != nullptr && state->accepted <= newest->accepted)) {
      continue;
    }
    const auto votes = static_cast<std::size_t>(std::ranges::count_if(states, [&](const auto& one) {
      return one && !one->copied && one->accepted == state->accepted && one->value == state->value;
    }));
    const bool fast = state->accepted.fast != 0;
    if (votes >= (fast ? fast_quorum(states.size()) : majority(states.size()))) {
      newest = &*state;
    }
  }
  return newest;
}

Record choose(const std::vector<State>& promises, std::size_t servers, const OpId& mine) {
  INVARIANT(promises.size() >= majority(servers));
  INVARIANT(promises.size() <= servers);
  const Ballot highest = std::ranges::max(promises, {}, &State::accepted).accepted;
  std::vector<const State*> top;
  for (const State& state : promises) {
    if (state.accepted == highest) {
      top.push_back(&state);
    }
  }
  if (highest.fast == 0) {
    // A classic ballot has one value, except that members report their token floors at ballot zero.
    return record_of(**std::ranges::max_element(
        top, {}, [](const State* one) { return record_of(*one).count; }));
  }
  for (const State* candidate : top) {
    if (candidate->copied || may_be_chosen(promises, *candidate, servers)) {
      return record_of(*candidate);
    }
  }
  Ballot parent = highest;
  parent.fast = 0;
  if (const auto at = std::ranges::find(promises, parent, &State::accepted); at != promises.end()) {
    return record_of(*at);
  }
  const auto votes = [&](const State* one) {
    return std::ranges::count_if(top,
                                 [&](const State* other) { return other->value == one->value; });
  };
  const auto rank = [&](const State* one) {
    return std::tuple(record_of(*one).op != mine, -votes(one), record_of(*one).op);
  };
  return record_of(**std::ranges::min_element(top, {}, rank));
}

}  // namespace dexlock
