// Times the two waits that a root can show: the one after a failover, and the one for an announced
// raise of the spans in use. "A shorter wait" in docs/internals/cas.md has the proof.
//
// Threads: none.      Never does: I/O, clock reads.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "base/instant.hpp"
#include "client/backends/cas/rules/cas_root.hpp"
#include "protocol/lease/timing.hpp"

namespace dexlock {

// A raise is announced for this long, so a witness can rely on a fixed value for as long.
inline constexpr std::chrono::seconds kAnnouncementTime{60};
// The spans in use are fixed once they have not risen for this long. Until then, trials and test
// suites can use any timeout without a delay.
inline constexpr std::chrono::hours kSpansSettleTime{1};
// A client fixes them only if it has run for this long. A site without one would have no witness.
inline constexpr std::chrono::seconds kWitnessAge{30};

class RootWatch {
 public:
  // The store had `root`, or would have it after a write, at some time between `began` and `now`.
  void saw(const CasRoot& root, Instant began, Instant now);
  // Another process on this host has already seen this announcement at `since`.
  void recall(const std::string& announcement, Instant since);
  // A witness has shown that no lease from before the generation of `root` exceeds `span`.
  void learn(const CasRoot& root, std::chrono::milliseconds span);
  // Returns that span, if this client has witnessed or learned it.
  [[nodiscard]] std::optional<std::chrono::milliseconds> witnessed_span(const CasRoot& root) const;

  // These return how much longer this client has to wait. `root` must be the latest that it saw.
  [[nodiscard]] Nanoseconds wait_left(const CasRoot& root, Instant now) const;
  [[nodiscard]] Nanoseconds announcement_left(Instant now) const;

  // Returns `root` with the changes that have become due. It must be the latest that was seen.
  [[nodiscard]] CasRoot with_due_changes(CasRoot root, Instant now,
                                         std::chrono::milliseconds wall_time) const;

  std::uint32_t drift_ppm = kDriftPpm;  // This is the bound for this host's clocks.

 private:
  struct Sight {
    std::uint64_t generation = 0;
    CasLineage lineage;
    Instant at;
    std::optional<std::chrono::milliseconds> longest = {};  // No earlier lease has a longer span.
  };

  [[nodiscard]] bool is_waiting_for(const CasRoot& root) const;
  [[nodiscard]] bool has_witnessed(const CasRoot& root, Instant now) const;

  std::optional<Instant> first_seen_;
  std::optional<Sight> fixed_;    // The latest read of a settled root with fixed spans began then.
  std::optional<Sight> waiting_;  // The first read of the unsettled root ended then.
  std::string announcement_;
  Instant announced_at_;
};

}  // namespace dexlock
