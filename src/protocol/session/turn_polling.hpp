// Decides how often a waiter on plain-file stores reads the lock, and which reads also list the
// tickets. A listing is expensive, so the waiter estimates its position from the number of grants
// since its last one. See "Plain-file stores" in queue.md.
//
// Invariants:  nothing here grants the lock, so a mistake can cost only time or fairness.
// Threads:     none; the owner serializes calls.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "protocol/session/contender.hpp"

namespace dexlock::phases {

class TurnPolling {
 public:
  // Call this whenever a majority has just answered.
  void observe(const Contender& contender, Instant now);
  // Call this whenever a majority has just listed its tickets.
  void on_listed(const Contender& contender, Instant now);

  [[nodiscard]] bool is_listing_due(const Contender& contender, Instant now) const;
  // `usual` is the interval of a waiter without a ticket.
  [[nodiscard]] Nanoseconds interval(const Contender& contender, Nanoseconds usual) const;

 private:
  struct Listing {
    Instant at;
    std::uint64_t grants = 0;
    std::size_t rank = 0;
  };

  [[nodiscard]] std::int64_t position(const Contender& contender) const;

  std::optional<Listing> listing_;
  std::optional<std::uint64_t> grants_;
  Instant granted_at_;       // The latest grant was first seen at this time.
  Nanoseconds grant_age_{};  // This was its age at the latest observation.
};

}  // namespace dexlock::phases
