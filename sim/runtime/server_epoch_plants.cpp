// The bugs that can be injected into a simulated server's part of a membership change.
#include <algorithm>
#include <utility>

#include "protocol/paxos/sealed_record.hpp"
#include "sim/runtime/server.hpp"

namespace dexlock::sim {

void Server::plant_before_entering(const Group& next) {
  if ((sim_.planted(Plant::loaded_unsealed) || sim_.planted(Plant::seal_in_memory)) &&
      store_.identity.active && store_.identity.proposed->epoch < next.epoch) {
    unsealed_ = store_;
    unsealed_member_ = member_;
  }
}

void Server::swap_with_unsealed() {
  std::swap(store_, *unsealed_);
  std::swap(member_, unsealed_member_);
}

// Returns the first server that has sealed the records of `epoch`.
const Store& Server::first_sealed(Epoch epoch) const {
  const auto at = std::ranges::find_if(
      sim_.servers, [&](const auto& server) { return server->store_.identity.sealed == epoch; });
  return at != sim_.servers.end() ? (*at)->store_ : store_;
}

Result<void> Server::load_planted(LoadRecords asked) {
  if (sim_.planted(Plant::loaded_from_one)) {
    const Store& source = first_sealed(Epoch{asked.where.epoch.value - 1});
    for (SealedRecord& record : asked.records) {
      if (const auto at = source.sealed.find(record.name); at != source.sealed.end()) {
        record = carried_over({{record.name, at->second.durable, {}}}, 1, asked.where.epoch);
      }
    }
  }
  for (SealedRecord& record : asked.records) {
    if (sim_.planted(Plant::loaded_without_holders) && record.durable.value) {
      record.durable.value.edit().holders.clear();
    }
  }
  if (!sim_.planted(Plant::loaded_again)) {
    return store_.load(asked, wall_time());
  }
  const auto active = std::exchange(store_.identity.active, std::nullopt);
  auto loaded = store_.load(asked, wall_time());
  store_.identity.active = active;
  return loaded;
}

// For a while, the server answers requests of the new epoch as the member that it was before.
std::optional<Answer> Server::answer_as_former_member(const KeyRequest& asked) {
  const auto at = store_.sealed.find(asked.key);
  if (at == store_.sealed.end() || !store_.loaded_at ||
      wall_time() - *store_.loaded_at > 4 * sim_.scenario.lease || !sim_.fault(500'000)) {
    return std::nullopt;
  }
  StoredLock former = at->second;
  former.durable.promised = zero_ballot(asked.where.epoch);
  former.soft.promised.reset();
  const Step step = apply(former.durable, former.soft, boot_, asked.request);
  return answer_for(former, step.verdict);
}

}  // namespace dexlock::sim
