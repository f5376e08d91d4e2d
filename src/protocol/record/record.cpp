#include "protocol/record/record.hpp"

#include <algorithm>

namespace dexlock {

const Holder* Record::find(FencingToken token) const {
  const auto at = std::ranges::find(holders, token, &Holder::token);
  return at == holders.end() ? nullptr : &*at;
}

const Holder* Record::find(const ClientId& client) const {
  const auto at = std::ranges::find(holders, client, &Holder::client);
  return at == holders.end() ? nullptr : &*at;
}

const Holder* Record::find(const GrantId& grant) const {
  const Holder* holder = find(grant.token);
  return holder != nullptr && holder->op == grant.op ? holder : nullptr;
}

// A holder without a command name is stored with a space at the end.
std::string who_or_id(const std::string& who, const ClientId& client) {
  return who.empty() ? std::string(client.text) : who.substr(0, who.find_last_not_of(' ') + 1);
}

bool compatible(const Record& record, const Claim& claim) {
  std::uint64_t taken = 0;
  for (const Holder& holder : record.holders) {
    if (holder.client == claim.client) {
      continue;
    }
    if (holder.mode != claim.mode || claim.mode == Mode::exclusive) {
      return false;
    }
    taken += holder.weight;
  }
  if (claim.mode != Mode::semaphore) {
    return true;
  }
  const bool sized_otherwise = taken > 0 && record.capacity != claim.capacity;
  return !sized_otherwise && taken + claim.weight <= claim.capacity;
}

FencingToken latest_token(const Record& record, Epoch epoch) {
  FencingToken known = record.last ? record.last->token : FencingToken{};
  for (const Holder& holder : record.holders) {
    known = std::max(known, holder.token);
  }
  const Epoch granted_in = known.value == 0 ? epoch : Epoch{(known.value >> kTokenCountBits) + 1};
  return record.count == 0 ? FencingToken{} : make_token(granted_in, record.count);
}

}  // namespace dexlock
