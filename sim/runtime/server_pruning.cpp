// How a simulated server takes the steps of `dex-lock prune`, and the bugs that can be injected
// there. This follows store/embedded_pruning.cpp.
#include <variant>

#include "protocol/paxos/promise_ceiling.hpp"
#include "protocol/wire/closed_store.hpp"
#include "sim/runtime/server.hpp"

namespace dexlock::sim {

Durable Server::absent_here() const {
  Durable absent = absent_record(store_.identity.proposed.value().epoch, store_.floor);
  if (sim_.planted(Plant::floor_round_ignored)) {
    absent.promised = absent.accepted;
  } else if (sim_.planted(Plant::floor_outvotes) && store_.floor.is_set()) {
    absent.accepted.round = store_.floor.round;
    absent.value = floor_record(store_.floor, {});
  }
  return absent;
}

void Server::raise_floor(const TokenFloor& least) {
  store_.floor = highest_of(store_.floor, least);
  for (auto& [_, lock] : store_.records) {
    if (!lock.is_written) {
      lock.durable = absent_here();
    }
  }
}

bool Server::remove(const RemoveRecords::Lock& asked) {
  StoredLock& lock = lock_named(asked.name);
  const State state =
      state_of(lock.durable, lock.soft, boot_, {.lost = lock.generation < store_.generation});
  const bool is_allowed =
      sim_.planted(Plant::removed_unchecked) || may_remove(state, store_.floor, asked.accepted);
  if (!is_allowed || !lock.is_written || lock.is_damaged) {
    return false;
  }
  sim_.counts.add(Seen::records_pruned);
  lock.checkers->on_removed(member_, lock.durable);
  lock = StoredLock{.durable = absent_here(), .is_written = false, .checkers = lock.checkers};
  return true;
}

Server::Response Server::on(Call& call, const PruneRequest& asked) {
  if (std::holds_alternative<DropSealed>(asked.step)) {
    return write(call, [&] {
      if (store_.identity.sealed < asked.where.epoch) {
        store_.identity.sealed.reset();
        store_.sealed.clear();
      }
      return PruneReply{};
    });
  }
  if (!store_.is_at(asked.where)) {
    return Fault{FaultKind::not_member, "this server does not vote in that epoch"};
  }
  if (const auto* raise = std::get_if<RaiseFloor>(&asked.step)) {
    if (!store_.closed_to.empty()) {
      return cannot_prune_closed(store_.closed_to);
    }
    return write(call, [&] {
      raise_floor(raise->floor);
      return PruneReply{.floor = store_.floor};
    });
  }
  if (const auto* removal = std::get_if<RemoveRecords>(&asked.step)) {
    return write(call, [&] {
      PruneReply reply;
      for (const RemoveRecords::Lock& lock : removal->locks) {
        reply.numbers.push_back(remove(lock) ? 1 : 0);
      }
      return reply;
    });
  }
  // A simulated server keeps no times, and has nothing to compact.
  PruneReply reply{.floor = store_.floor};
  if (const auto* idle = std::get_if<ReadIdleTimes>(&asked.step)) {
    reply.numbers.resize(idle->names.size());
  }
  return reply;
}

}  // namespace dexlock::sim
