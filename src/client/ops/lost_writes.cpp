#include "client/ops/lost_writes.hpp"

#include <atomic>
#include <string>

#include "client/ops/failover_limits.hpp"
#include "protocol/paxos/successor.hpp"
#include "protocol/record/stand_in.hpp"

namespace dexlock {
namespace {

std::atomic<bool> ignores_failover_limits = false;

}  // namespace

void ignore_limits_after_failover() { ignores_failover_limits = true; }

bool is_limited_failover_wait(const Config& config, const Record& record) {
  return !ignores_failover_limits &&
         config.servers.front().capabilities.restore == Restore::waits_out_leases &&
         has_stand_in(record);
}

bool ignores_limits_after_failover() { return ignores_failover_limits; }

std::string failover_wait_text(const Cluster& cluster) {
  const ConnectionState& server = cluster.servers()[0].state;
  return server.connected ? server.link->why_blocked() : "";
}

// Raising the tokens uses the same epoch numbers as a recovery, but keeps the servers. A small
// group with the same servers may also consist of the survivors.
Departed as_known_to(const Group& group, Departed departed) {
  const bool is_recovered = is_after_loss(group.epoch) &&
                            group.epoch >= epoch_after_loss(Epoch{1}) && !group.before.empty() &&
                            (group.before != group.addresses || group.members.size() < 3);
  if (is_recovered && departed.token < make_token(group.epoch, 0)) {
    departed.client = ClientId{std::string(kStandInClient)};
  }
  return departed;
}

// A stand-in may have the name of the last recorded holder, but that holder's release may be lost.
bool is_known_holder(const Departed& departed) { return departed.client.text != kStandInClient; }

}  // namespace dexlock
