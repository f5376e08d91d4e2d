// The place of one client in the line for a lock: a ticket on every server, renewed while it waits,
// and what it knows of the others who wait [Lamport 1974]. Whoever gives the lock up, or finds it
// free or its holder dead, grants it to who is next.
//
// Invariants:  a refresh number is sent once, and a lease that counts from it is known to begin
//              before it left;
//              a client that tries once and comes back soon keeps the number of its ticket.
// Threads:     none; the owner serialises calls.
// Never does:  read a clock. What it returns is to be sent to all servers, at once.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "protocol/lease/poll.hpp"
#include "protocol/lease/queue_view.hpp"
#include "protocol/session/lock_view.hpp"
#include "protocol/session/saved.hpp"
#include "protocol/session/session_setup.hpp"
#include "protocol/session/ticket_watch.hpp"

namespace dexlock {

// A client that got the lock by its ticket. One server alone may have shown that.
struct Successor {
  std::uint32_t refresh = 0;  // of the ticket
  FencingToken token;
  Ballot at;
};

// Tickets that servers may still show although nobody waits with them any more: those not renewed
// for their whole life, and those that the lock was handed over by.
struct DepartedWaiters {
  // Those of `queue` who wait, where `base` is what has been chosen.
  [[nodiscard]] std::vector<Ticket> waiting(const Record& base, std::vector<Ticket> queue) const;

  bool queues = false;               // else nobody counts as waiting
  std::vector<TicketSighting> seen;  // none of these renewed since
  Instant asked;                     // before the servers were asked who waits
  std::map<ClientId, Successor> successors;
  ClientId client;  // whose session it is
};

class PlaceInLine {
 public:
  explicit PlaceInLine(const SessionSetup& setup);

  // Says who wants what, without a place in line.
  [[nodiscard]] const Ticket& asker() const { return asker_; }
  [[nodiscard]] bool has_ticket() const { return ticket_.has_value(); }

  // Draws a number, or renews the ticket when that is due.
  [[nodiscard]] std::optional<Post> keep_ticket(Instant now);
  // After a grant of its own that may have come to nothing: whoever saw that on some server takes
  // this ticket for used.
  [[nodiscard]] std::optional<Post> stand_on(Instant now);
  [[nodiscard]] std::optional<Post> drop_ticket();
  // The next ticket gets the place that the queue has when a majority has next replied.
  void forget_ticket();
  // Returns the current ticket again, for a server that has lost it.
  [[nodiscard]] std::optional<Post> repeat() const;
  // Moves the ticket ahead of the waiters that a reservation keeps out if they fill the head of the
  // queue, and back to its own place afterwards. Returns the ticket if it has moved.
  [[nodiscard]] std::optional<Post> bypass_kept_out(const Record& record, WallTime wall_time,
                                                    Instant now);
  // The servers keep no queue after all. Returns the removal of the ticket, if it is now useless.
  [[nodiscard]] std::optional<Post> disable();
  void stop_taking_turns() { takes_turns_ = false; }
  // A waiter looks at least as often as its ticket has to be renewed.
  [[nodiscard]] Nanoseconds longest_pause(Nanoseconds poll_max) const;
  // Before that refresh left; nothing if a lease that counts from it would be over.
  [[nodiscard]] std::optional<Instant> sent(std::uint32_t refresh) const;

  // From now on the line is on other servers, which may know the ticket or not.
  [[nodiscard]] std::optional<Post> follow(std::size_t servers, Instant now);

  // Of a client that tries once, again and again: between two tries.
  [[nodiscard]] const std::optional<SavedPlace>& saved() const { return saved_; }
  void resume(const std::optional<SavedPlace>& saved);
  // Found the lock held. True if the client has a place from then on, if it is back soon enough.
  bool refused(Instant now);
  [[nodiscard]] std::optional<Post> come_back(Instant now);  // requires: saved()
  // Gives up the place. Returns the removal of the ticket, which an earlier call may have posted.
  [[nodiscard]] std::optional<Post> leave();

  // Server `server` shows `state`; `known`: what the servers showed before.
  void saw(std::size_t server, const State& state, const LockView& known, Instant now);
  void recall(const TicketSighting& sighting) { queue_.recall(sighting); }
  [[nodiscard]] std::vector<TicketSighting> sightings() const { return queue_.sightings(); }
  [[nodiscard]] std::vector<Ticket> others() const { return queue_.waiting(); }
  // How many are before this one, but for those that hold the lock already.
  [[nodiscard]] std::size_t rank(const Record& held) const;
  // Returns the highest number that the queue had when this client arrived.
  [[nodiscard]] std::optional<std::uint32_t> arrived_after() const { return arrived_after_; }
  [[nodiscard]] bool is_behind(const Ticket& other) const;
  [[nodiscard]] bool is_behind_head() const;
  // Returns true if rank() is only an upper bound, which the reply to a post will correct.
  [[nodiscard]] bool lacks_position() const;
  // Tickets of others to remove. A server keeps one that was renewed meanwhile.
  [[nodiscard]] std::vector<Ticket> left_behind() const { return queue_.left_behind(); }
  // For a question that leaves now.
  [[nodiscard]] DepartedWaiters departed(Instant now) const;

  // The client has taken the lock ahead of silent waiters, so the rest of the queue may be dead
  // too. Its release then hands the lock only to waiters that this watch finds alive.
  void distrust_queue() { distrusted_.emplace().add(sightings()); }
  [[nodiscard]] const std::optional<TicketWatch>& distrusted() const { return distrusted_; }

  // Each refresh keeps the claim time that it was sent with.
  void set_claim(std::chrono::milliseconds claim) { asker_.terms.claim = claim; }

 private:
  [[nodiscard]] Nanoseconds refresh_period(const Terms& terms) const;
  void take(std::uint32_t number, std::uint32_t refresh);
  [[nodiscard]] std::optional<Post> renew(Instant now);
  [[nodiscard]] bool is_head_kept_out(const Record& record, WallTime wall_time) const;
  [[nodiscard]] bool bypasses_into_head() const;
  void note_successors(const State& state, const LockView& known);

  Ticket asker_;
  bool queues_;
  bool takes_turns_;
  Nanoseconds step_;

  std::optional<Ticket> ticket_;
  std::vector<std::pair<std::uint32_t, Instant>> sent_;  // when each refresh of the ticket left
  std::uint32_t refresh_ = 0;                            // the highest that may have been sent
  std::optional<SavedPlace> saved_;
  std::uint32_t drawn_ = 0;  // The ticket has this number unless it bypasses other waiters.
  bool bypasses_ = false;
  std::size_t majority_;
  ServerSet heard_;  // These servers have replied since the client arrived.
  std::optional<std::uint32_t> arrived_after_;  // This was the highest number at that time.

  std::optional<TicketWatch> distrusted_;
  QueueView queue_;
  std::map<ClientId, Successor> successors_;
};

}  // namespace dexlock
