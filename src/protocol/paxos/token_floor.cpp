#include "protocol/paxos/token_floor.hpp"

#include <algorithm>
#include <string>

namespace dexlock {

TokenFloor highest_of(const TokenFloor& a, const TokenFloor& b) {
  return {.count = std::max(a.count, b.count), .round = std::max(a.round, b.round)};
}

TokenFloor next_floor(const TokenFloor& lowest, const TokenFloor& target) {
  return {.count = target.count,
          .round = std::min(target.round, lowest.round + kFloorRoundStep / 2)};
}

TokenFloor floor_for(const State& state) {
  return {.count = state.value->count, .round = std::max<std::uint64_t>(state.promised.round, 1)};
}

Record floor_record(const TokenFloor& floor, const BootId& boot) {
  std::string op = "floor" + std::string(boot.text);
  std::erase(op, '-');
  op.resize(std::min(op.size(), kIdBytesMax));
  Record record;
  record.count = floor.count;
  record.op = OpId{op};
  return record;
}

bool may_remove(const State& state, const TokenFloor& floor, const Ballot& everywhere) {
  return state.accepted == everywhere && state.value && is_disposable(state.value) &&
         state.tickets.empty() && highest_of(floor, floor_for(state)) == floor;
}

}  // namespace dexlock
