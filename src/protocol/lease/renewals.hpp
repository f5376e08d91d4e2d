// Keeps a holder's lease deadline, and extends it when a majority acknowledges a heartbeat.
//
// Invariants:  each heartbeat number is sent for only one start time. The deadline counts from
//              before the grant or an acknowledged heartbeat was sent.
// Threads:     none; the owner serialises calls.      Never does: read a clock.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "protocol/lease/lease_deadline.hpp"
#include "protocol/lease/poll.hpp"

namespace dexlock {

class Renewals {
 public:
  struct Beat {
    Poll poll;
    std::uint32_t number = 0;
    Instant start;
    ServerSet blocked;  // these need the record written anew first
    bool settled = false;
    bool has_failed = false;  // Late acknowledgments can still make it succeed.
  };
  // What a server made of a heartbeat. `missed`: it has to be sent the grant first.
  enum class Sign { acknowledged, blocked, missed, failed };
  enum class Progress { none, renewed, failed, blocked };

  // `lease` applies from the first renewal. Heartbeat numbers continue above `last_number`.
  Renewals(std::size_t servers, LeaseDeadline deadline, Nanoseconds lease,
           std::uint32_t last_number)
      : servers_(servers), deadline_(deadline), lease_(lease), number_(last_number) {}

  [[nodiscard]] const LeaseDeadline& deadline() const { return deadline_; }
  // A record with this longer lease has been chosen. Its proposal was sent at `sent`.
  void lengthen(Nanoseconds lease, Instant sent) {
    lease_ = lease;
    extend_from(sent);
  }

  // Other servers take the next heartbeats. Nothing is heard of the earlier ones any more.
  void follow(std::size_t servers);

  // The number to send now; nothing if the numbers of this boot are used up.
  [[nodiscard]] std::optional<std::uint32_t> beat(std::uint32_t attempt, Instant now);
  [[nodiscard]] Beat* find(std::uint32_t attempt);
  // The newest heartbeat, if `server` has not acknowledged it.
  [[nodiscard]] const Beat* missed_by(std::size_t server) const;
  // Returns true if no majority has acknowledged the newest heartbeat yet.
  [[nodiscard]] bool awaits_majority() const { return !beats_.empty() && !beats_.back().settled; }
  // Returns `renewed` and `failed` at most once each for a heartbeat.
  [[nodiscard]] Progress heard(Beat& beat, std::size_t server, Sign sign);

 private:
  void extend_from(Instant sent);

  std::size_t servers_;
  LeaseDeadline deadline_;
  Nanoseconds lease_;
  std::uint32_t number_;
  std::vector<Beat> beats_;  // oldest first
};

}  // namespace dexlock
