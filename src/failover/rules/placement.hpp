// Whether this host should have a package now, or leave it to another one: by the preference of
// hosts, by moves that operators want, and by other packages.
//
// Threads: one.       Never does: read a clock.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/instant.hpp"
#include "failover/rules/package_view.hpp"

namespace dexlock {

struct PlacementSettings {
  std::string name;                   // of the package
  std::vector<std::string> together;  // packages: only on the host where those are active
  std::vector<std::string> apart;     // never on the host of these
  std::vector<std::string> after;     // only while these run
  std::vector<std::string> prefer;    // hosts, the best first
  bool failback = false;              // a better host gets it back
  Nanoseconds stop_timeout{};
};

class Placement {
 public:
  explicit Placement(std::string host) : host_(std::move(host)) {}

  // Why another host should have it; empty: none. `state`: of this host.
  [[nodiscard]] std::string elsewhere(const PlacementSettings& settings, const PackageViews& views,
                                      PackageState state, Nanoseconds now);
  // When to ask again, at the latest.
  [[nodiscard]] std::optional<Nanoseconds> next_time() const { return until_; }

 private:
  [[nodiscard]] std::string by_dependency(const PlacementSettings& settings,
                                          const PackageViews& views) const;
  [[nodiscard]] std::string by_move(const PackageView& view, PackageState state, Nanoseconds now);
  [[nodiscard]] std::string by_preference(const PlacementSettings& settings,
                                          const PackageView& view, PackageState state,
                                          Nanoseconds now);

  std::string host_;
  std::optional<std::uint64_t> move_;      // the latest one that was seen
  bool moving_ = false;                    // and it is still of interest
  std::string step_back_for_;              // a better host
  std::optional<Nanoseconds> not_before_;  // it did not take it: it is not stepped back for again
  std::optional<Nanoseconds> until_;       // a move, or a step back, is not waited for any longer
};

}  // namespace dexlock
