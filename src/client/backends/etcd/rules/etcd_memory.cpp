#include "client/backends/etcd/rules/etcd_memory.hpp"

#include <algorithm>
#include <utility>

#include "client/backends/etcd/rules/etcd_txns.hpp"
#include "protocol/record/record.hpp"
#include "protocol/wire/durable_text.hpp"

namespace dexlock {

bool learn_record(Epoch epoch, const std::string& value, std::int64_t revision,
                  EtcdMemory& memory) {
  auto durable = parse_durable(value);
  if (!memory.known || !durable || durable->promised.epoch != epoch.value || !durable->value ||
      durable->value->holders.size() > kEtcdUsedUpMax) {
    return false;
  }
  EtcdSight& known = *memory.known;
  if (known.revision >= revision) {
    return true;
  }
  const Durable before = std::exchange(known.durable, std::move(*durable));
  known.revision = known.record_revision = revision;
  const Record& record = *known.durable.value;
  const auto has_gone = [&](const auto& one) { return record.find(one.first) == nullptr; };
  std::erase_if(known.beat_keys, has_gone);
  known.soft.beats.erase_if(has_gone);
  std::erase_if(known.granted, has_gone);
  for (const Holder& holder : record.holders) {
    // With the grant came its heartbeat; where, only reading tells.
    known.beat_keys.try_emplace(holder.token, EtcdBeatKey{revision, {}});
    std::erase_if(known.soft.tickets,
                  [&](const Ticket& ticket) { return ticket.claim.client == holder.client; });
    const bool is_new = !before.value || before.value->find(holder.token) == nullptr;
    if (is_new && holder.ticket) {  // used up by that write
      known.ticket_revisions.erase(holder.client.text);
    }
  }
  memory.known_by = 0;  // none that could be newer than what is asked
  return true;
}

}  // namespace dexlock
