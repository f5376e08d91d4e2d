// This class has one client's request for one lock, the states that the servers have shown it, and
// its place in the queue. This knowledge outlives the phases of a session, which base their
// decisions on it.
//
// Threads:     none; the owner serializes calls.
// Never does:  send a request, or decide whether the client holds the lock.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "protocol/session/lock_view.hpp"
#include "protocol/session/place_in_line.hpp"
#include "protocol/session/session_events.hpp"
#include "protocol/session/session_setup.hpp"

namespace dexlock {

class Contender {
 public:
  explicit Contender(SessionSetup setup);

  [[nodiscard]] const SessionSetup& setup() const { return setup_; }
  [[nodiscard]] const ClientId& id() const { return setup_.claim.client; }
  [[nodiscard]] const LockView& view() const { return view_; }
  [[nodiscard]] LockView& view() { return view_; }
  [[nodiscard]] const PlaceInLine& place() const { return place_; }
  [[nodiscard]] PlaceInLine& place() { return place_; }
  [[nodiscard]] WallTime wall_time() const { return wall_time_; }
  // Returns true if tickets decide the order, but each waiter has to take the lock itself.
  [[nodiscard]] bool polls_in_turn() const { return setup_.takes_turns && !setup_.queues; }

  void set_wall_time(WallTime now) { wall_time_ = now; }
  void set_waiting_max(std::optional<std::size_t> limit) { setup_.waiting_max = limit; }
  void set_holders_max(std::size_t limit) { setup_.holders_max = limit; }
  // Returns the removal of this client's ticket, if it has one that it no longer needs.
  [[nodiscard]] std::optional<Post> disable_queue();
  [[nodiscard]] std::optional<Post> ignore_waiters();
  // Returns this client's ticket for the new servers, if it has one.
  [[nodiscard]] std::optional<Post> follow(std::size_t servers, Epoch epoch, Instant now);

  [[nodiscard]] bool is_from_former_member(const ReceivedReply& reply) const;
  void note(const ReceivedReply& reply, Instant now);
  // Returns true if the chosen `record` has a newer job's request that the previous chosen record
  // lacked. The result is false for the first record that this client sees.
  bool note_newer_job(const Record& record);

  // These two include the observations of renewed reservations.
  [[nodiscard]] std::vector<TicketSighting> tickets_seen() const;
  void recall(const TicketSighting& sighting);

  // Returns true if the newest known record, which may not be chosen, lists this client as a
  // holder.
  [[nodiscard]] bool is_listed() const { return view_.record().find(id()) != nullptr; }
  // Returns true if the holders or the reservations in `record` exclude this client.
  [[nodiscard]] bool is_blocked_by(const Record& record) const;
  // Returns true if reservations would exclude this client even if `record` had no holders.
  [[nodiscard]] bool is_kept_out(const Record& record) const;
  [[nodiscard]] bool has_reservation() const;
  [[nodiscard]] Record without_lapsed_reservations(Record record) const;
  // Returns the number of waiters ahead. The owner of a reservation goes ahead of all of them.
  [[nodiscard]] std::size_t rank() const;
  // Returns true if the lock appears to be available, or held by a client that can be evicted after
  // waiting for `delay` beyond the observation time.
  [[nodiscard]] bool may_acquire(Nanoseconds delay, Instant now) const;

 private:
  SessionSetup setup_;
  LockView view_;
  PlaceInLine place_;
  WallTime wall_time_{};
  std::optional<OpId> newer_job_;  // It has no value until a majority has confirmed one.
};

}  // namespace dexlock
