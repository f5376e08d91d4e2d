// What a supervisor knows of operators and of other hosts, and what follows from that for the
// package on its own.
//
// Invariants:  whoever gets the lock, or finds the package with its guard, leaves it as it is until
//              a look has told what operators want by then: it may have been cut off, or gone.
// Threads:     one.            Never does: read a clock.
#pragma once

#include <optional>
#include <string>

#include "base/instant.hpp"
#include "failover/rules/package_machine.hpp"
#include "failover/rules/package_view.hpp"
#include "failover/rules/placement.hpp"

namespace dexlock {

class Outlook {
 public:
  explicit Outlook(std::string host) : host_(std::move(host)), placement_(host_) {}

  // A look that was begun then has shown this.
  void saw(PackageViews views, Nanoseconds begun);

  // `machine`: of this host. `leaves`: its supervisor is to end.
  [[nodiscard]] Wish wish(const PlacementSettings& settings, const PackageMachine& machine,
                          bool leaves, Nanoseconds now);
  // Why another host should have the package; empty: none.
  [[nodiscard]] const std::string& waits() const { return waits_; }
  // Returns true if this host has been requesting the lock for a while, although it has no holder.
  [[nodiscard]] bool is_stalled() const;
  // When to ask for the wish again, at the latest.
  [[nodiscard]] std::optional<Nanoseconds> next_time() const { return placement_.next_time(); }

  // What is told of a package that was found and not looked at yet: the last word about it, also of
  // the supervisor before. Nothing: it is not known yet.
  [[nodiscard]] std::optional<HostReport> report(const std::string& package,
                                                 HostReport report) const;

 private:
  std::string host_;
  Placement placement_;
  PackageViews views_;
  std::optional<Nanoseconds> seen_;  // when the look was begun
  std::string waits_;
  std::optional<Nanoseconds> free_since_;  // This host has been requesting a free lock since then.
};

}  // namespace dexlock
