// The acceptor of one lock in a compare-and-swap store. It adds the queue, the history and the
// store's own checks to the rule for a single acceptor (single_acceptor.hpp).
//
// The caller applies requests to a copy of the stored lock. The replies count if that copy replaces
// the original atomically, or if nothing changed and the original was read after the requests came.
//
// Threads: none.      Never does: I/O, clock reads.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include "client/backends/cas/rules/stored_lock.hpp"
#include "protocol/paxos/single_acceptor.hpp"

namespace dexlock {

class CasAcceptor {
 public:
  struct Context {
    std::chrono::milliseconds wall_time{};
    std::string mailbox;
    std::chrono::milliseconds max_timeout{};  // Zero means that there is no limit.
    bool defers_tickets = false;              // Only the first ticket of the queue is stored.
  };
  struct Effects {
    bool changed = false;
    // This is the longest span of the grants and tickets that the client has asked for itself.
    std::chrono::milliseconds asked_span{};
    std::optional<Holder> evicted;  // This holder was silent for its whole lease.

    [[nodiscard]] bool starts_lease() const { return asked_span.count() > 0; }
  };

  [[nodiscard]] Reply serve(StoredLock& lock, const Request& request, const Context& context,
                            Effects& effects);

 private:
  SingleAcceptor acceptor_;
};

// Returns what a reply shows. It lists the head of the queue, and summarizes the rest.
[[nodiscard]] State shown_state(const StoredLock& lock, bool long_queue = false);

// Returns the longest span of the leases that the request would start or renew.
[[nodiscard]] std::chrono::milliseconds leased_span(const StoredLock& lock, const Request& request);

// Returns true if the request shows by itself that its client wants to hold the lock.
[[nodiscard]] bool asks_for_lease(const Request& request);

// Returns the mailboxes of the waiters at the head of the queue in either state.
[[nodiscard]] std::vector<std::string> mailboxes_of(const StoredLock& before,
                                                    const StoredLock& after);
// Returns the mailboxes of the waiters that must read the lock after the change. For a handover,
// those are the successors, the waiters that enter or leave the head, and one that may fit too.
[[nodiscard]] std::vector<std::string> mailboxes_to_notify(const StoredLock& before,
                                                           const StoredLock& after);
// Returns true if the record or the head of the queue has changed.
[[nodiscard]] bool is_news(const StoredLock& before, const StoredLock& after);

}  // namespace dexlock
