// Measures how long the queue has stood still for one waiter, and decides when that waiter may pass
// the tickets ahead of it. A stall starts again with each grant or release, each heartbeat of a
// holder that blocks the waiter, and each refresh of a ticket ahead. See "Dead waiters" in
// queue.md.
//
// Invariants:  nothing here grants the lock or evicts a holder, so it affects only the order.
// Threads:     none; the owner serializes calls.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "protocol/session/contender.hpp"
#include "protocol/session/ticket_watch.hpp"

namespace dexlock::phases {

class QueueStall {
 public:
  // Call this whenever a majority has just answered.
  void observe(const Contender& contender, Instant now);

  // Returns the tickets that the waiter may remove now, once each.
  [[nodiscard]] std::vector<Ticket> take_dead_tickets(const Contender& contender, Instant now);
  // Returns how long the stall must continue for that. It returns nothing if the lock is in use.
  [[nodiscard]] std::optional<Nanoseconds> time_left(Instant now) const;
  // Returns the tickets ahead that have been silent for their claim time.
  [[nodiscard]] std::vector<Ticket> overdue_tickets(Instant now) const;

  // Returns true if no waiter ahead has been seen alive within its claim time.
  [[nodiscard]] bool is_silent() const;
  // Returns true if the tickets of unclaimed handovers fill the replies, and hide all others ahead.
  [[nodiscard]] bool has_only_hidden_waiters(const Contender& contender) const;
  // Returns true if the waiters ahead have ever left an available lock unused for a claim time.
  [[nodiscard]] bool suspects_dead_waiters() const { return has_dead_waiter_ || has_stalled_; }
  [[nodiscard]] std::optional<Instant> since() const { return since_; }
  [[nodiscard]] const TicketWatch& watch() const { return watch_; }

 private:
  void observe_record(const Contender& contender, Instant now);
  // Returns true if one of the tickets has been refreshed since the last observation.
  bool note_refreshes(const std::vector<Ticket>& ahead, Instant now);
  void restart(Instant now);
  [[nodiscard]] Nanoseconds silence_of(const Ticket& ticket, Instant now) const;

  std::optional<Instant> since_;
  std::optional<Instant> in_use_at_;  // This observation showed a live holder, or several grants.
  bool has_dead_waiter_ = false;      // A ticket has expired during this stall.
  bool has_stalled_ = false;
  TicketWatch watch_;
  std::map<ClientId, Instant> refreshed_;  // These waiters ahead were last seen alive then.
  std::optional<ClientId> last_taken_;

  // These are from the latest observation.
  std::uint64_t grants_ = 0;
  std::size_t holders_ = 0;
  FencingToken departed_;
  std::uint32_t heartbeats_ = 0;  // This is a checksum.
  std::vector<Ticket> ahead_;
  Nanoseconds needed_{};
};

}  // namespace dexlock::phases
