#include "client/backends/cas/rules/replication_proof.hpp"

#include <algorithm>
#include <variant>

#include "protocol/record/record.hpp"

namespace dexlock {

bool confirms_write(const Reply& reply) {
  const auto* answer = std::get_if<Answer>(&reply);
  return answer != nullptr &&
         (answer->verdict == Verdict::accepted || answer->verdict == Verdict::beating);
}

void ReplicationProof::on_read(const StoredLock& lock, const std::string& mailbox) {
  std::erase_if(others_, [&lock](const ClientId& client) {
    return lock.durable.value->find(client) == nullptr;
  });
  for (const QueuedTicket& queued : lock.queue) {
    if (queued.mailbox != mailbox) {
      others_.insert(queued.ticket.claim.client);
    }
  }
}

void ReplicationProof::on_written(const StoredLock& lock, const std::string& mailbox) {
  on_read(lock, mailbox);
  for (const Holder& holder : lock.durable.value->holders) {
    proven_ = std::max(proven_, holder.token);
  }
}

// A successor that has sent a heartbeat has had its proof already.
bool ReplicationProof::is_needed_for(const StoredLock& lock) const {
  return std::ranges::any_of(lock.durable.value->holders, [&](const Holder& holder) {
    return holder.ticket && holder.token > proven_ && !others_.contains(holder.client) &&
           lock.beats.find(holder.token) == lock.beats.end();
  });
}

}  // namespace dexlock
