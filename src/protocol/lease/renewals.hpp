// How a holder keeps its lock: by heartbeats, which prolong its belief in holding it.
//
// Invariants:  a heartbeat number is sent for one start only;
//              the belief counts from the start of a heartbeat that a majority has acknowledged, or
//              from the message that the grant came by;
//              the end of the belief ends all heartbeats: no late answer brings it back.
// Threads:     none; the owner serialises calls.      Never does: read a clock.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "protocol/lease/belief.hpp"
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

  explicit Renewals(std::size_t servers) : servers_(servers) {}

  // `lease`: of the first heartbeat that a majority acknowledges, and of all later ones.
  void begin(Belief belief, Nanoseconds lease);
  void end();
  [[nodiscard]] const std::optional<Belief>& belief() const { return belief_; }

  // The highest number that may have been sent; another process goes on above it.
  [[nodiscard]] std::uint32_t number() const { return number_; }
  void start_above(std::uint32_t number) { number_ = number; }

  // Other servers take the next heartbeats. Nothing is heard of the earlier ones any more.
  void follow(std::size_t servers);

  // The number to send now; nothing if the numbers of this boot are used up. Requires: a belief.
  [[nodiscard]] std::optional<std::uint32_t> beat(std::uint32_t attempt, Instant now);
  [[nodiscard]] Beat* find(std::uint32_t attempt);
  // The newest heartbeat, if `server` has not acknowledged it.
  [[nodiscard]] const Beat* missed_by(std::size_t server) const;
  // Returns `renewed` and `failed` at most once each for a heartbeat.
  [[nodiscard]] Progress heard(Beat& beat, std::size_t server, Sign sign);

 private:
  std::size_t servers_;
  std::optional<Belief> belief_;
  Nanoseconds lease_{};
  std::uint32_t number_ = 0;
  std::vector<Beat> beats_;  // oldest first
};

}  // namespace dexlock
