// Keeps a client that asks for the lock from handing it to a waiter that may be dead. The lock
// would then be unused until another client has evicted that waiter.
//
// Threads: pure functions.
#pragma once

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "protocol/record/change.hpp"
#include "protocol/session/ticket_watch.hpp"

namespace dexlock::phases {

using GrantChange =
    std::function<Change(const Record&, const AcquireSpec&, const std::vector<Ticket>& waiting)>;

// A silent waiter keeps its turn, and has to take the lock itself. The client goes ahead of it only
// if there is room for both, or if `passes_silent` is true. With `must_write`, an unchanged record
// is written too, because only a write ends a fast ballot without a winner.
inline GrantChange with_live_handovers(GrantChange grant, TicketWatch watch, bool passes_silent,
                                       bool must_write) {
  return [grant = std::move(grant), watch = std::move(watch), passes_silent, must_write](
             const Record& base, const AcquireSpec& spec, const std::vector<Ticket>& waiting) {
    Change change = grant(base, spec, waiting);
    if (!change.next) {
      return change;
    }
    Record& next = *change.next;
    const auto is_new = [&](const Holder& holder) { return count_of(holder.token) > base.count; };
    const auto is_silent = [&](const Ticket& ticket) {
      return ticket.claim.client != spec.claim.client && !watch.is_alive(ticket);
    };
    if (std::ranges::none_of(waiting, [&](const Ticket& ticket) {
          const Holder* holder = next.find(ticket.claim.client);
          return holder != nullptr && is_new(*holder) && is_silent(ticket);
        })) {
      return change;
    }
    if (passes_silent || next.find(spec.claim.client) != nullptr) {
      std::vector<Ticket> alive = waiting;
      std::erase_if(alive, is_silent);
      return grant(base, spec, alive);
    }
    // An eviction, or the removal of this client's own grant, is still written.
    std::erase_if(next.holders, is_new);
    next.count = base.count;
    next.capacity = next.is_free() ? 1 : base.capacity;
    return next.holders == base.holders && !must_write ? Change::decline(Declined::held)
                                                       : Change::write(std::move(next));
  };
}

}  // namespace dexlock::phases
