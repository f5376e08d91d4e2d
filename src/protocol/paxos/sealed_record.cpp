#include "protocol/paxos/sealed_record.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/invariant.hpp"
#include "protocol/paxos/choose.hpp"
#include "protocol/record/change.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kQuarantineNote =
    "reconfigure found this lock damaged; check that no job uses it, then unfreeze it";

}  // namespace

SealedRecord carried_over(const std::vector<SealedRecord>& sealed, std::size_t servers,
                          Epoch epoch) {
  INVARIANT(!sealed.empty());
  std::vector<State> states;
  std::vector<Ticket> tickets;
  for (const SealedRecord& one : sealed) {
    states.push_back(state_of(one.durable, {}, {}));
    tickets.insert(tickets.end(), one.tickets.begin(), one.tickets.end());
  }
  SealedRecord next{.name = sealed.front().name,
                    .durable = absent_record(epoch),
                    .tickets = merge_tickets(std::move(tickets))};
  next.tickets.resize(std::min(next.tickets.size(), kTicketsPerReplyMax));
  const State& newest = *std::ranges::max_element(states, {}, &State::accepted);
  // A lock whose only votes are fast ones that cannot be chosen has never been written. It stays
  // absent, because servers refuse to load the empty record.
  if (Record value = newest.value ? choose(states, servers) : Record{}; value != Record{}) {
    next.durable.accepted = newest.accepted;
    next.durable.fence = std::ranges::max_element(states, {}, &State::fence)->fence;
    next.durable.value = std::move(value);
    next.durable.open = false;
    next.durable.copied = true;
  }
  return next;
}

SealedRecord quarantined(const std::string& name, const std::vector<SealedRecord>& sound,
                         Epoch last, Epoch epoch) {
  SealedRecord next =
      sound.empty() ? SealedRecord{.name = name, .durable = absent_record(epoch), .tickets = {}}
                    : carried_over(sound, sound.size(), epoch);
  if (!next.durable.value) {
    next.durable.accepted = absent_record(last).accepted;
    next.durable.open = false;
    next.durable.copied = true;
  }
  Record& record = next.durable.value.edit();
  if (record.gate.state != GateState::open) {
    return next;
  }
  const OpId op{"quarantine"};
  if (Change frozen = hold(record, std::string(kQuarantineNote), op); frozen.next) {
    record = std::move(*frozen.next);
  } else {  // The record has no room for the note.
    record.gate.state = GateState::hold;
    record.op = op;
  }
  return next;
}

}  // namespace dexlock
