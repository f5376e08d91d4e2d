// Records since when this client has seen each renewal of a reservation. A renewed reservation
// ends when a client has seen one renewal for its whole length. docs/internals/protocol.md has the
// argument.
//
// Invariants:  a sighting is the moment at which a reply was received, so the renewal began before.
// Threads:     none; the owner serializes calls.
// Never does:  read a clock.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/instant.hpp"
#include "protocol/lease/queue_view.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {

class ReservationWatch {
 public:
  // `drift_ppm` is that of this machine's clocks.
  explicit ReservationWatch(std::uint32_t drift_ppm) : drift_ppm_(drift_ppm) {}

  void saw(const Record& record, Instant now);
  // Forgets the renewals whose mark `is_gone` selects. That can only delay a takeover.
  void forget_if(const std::function<bool(const std::string&)>& is_gone);

  [[nodiscard]] bool empty() const { return first_seen_.empty(); }
  // Returns the time of the latest call of saw().
  [[nodiscard]] Instant last_sight() const { return last_sight_; }
  // Returns how much longer this renewal has to be watched.
  [[nodiscard]] Nanoseconds time_left(const ReservationRenewal& renewal, Instant now) const;
  // Returns `record` without the renewed reservations that have ended, except that of `own_key`.
  [[nodiscard]] Record without_lapsed(Record record, std::string_view own_key, WallTime wall,
                                      Instant now) const;

  // A host saves these among its sightings of tickets, because released versions discard a file
  // that has any other kind of line.
  void append_sightings(std::vector<TicketSighting>& saved) const;
  // Returns false if `saved` is the sighting of a real ticket.
  bool recall(const TicketSighting& saved);

 private:
  std::uint32_t drift_ppm_;
  std::map<std::string, Instant> first_seen_;  // The key is the mark of a renewal.
  Instant last_sight_;
};

}  // namespace dexlock
