// Which parts of a package are looked at when: each at its own interval, while what was seen of the
// others stands. What was not well is looked at again each time.
//
// What nobody has started here does not run. So what a status says then is what it says of what is
// down, in its own words: those of the LSB perhaps, or the complaint that a program is missing.
//
// Threads: one.            Never does: read a clock, run anything.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/instant.hpp"
#include "failover/rules/resource.hpp"

namespace dexlock {

// What a look has found of a whole package.
struct Sight {
  Health health = Health::unclear;
  std::string detail;     // of what is not up
  bool doubtful = false;  // a script says that it is up, and nobody has started it
};

// What was done to a package on this host.
enum class Past : std::uint8_t {
  nothing,  // or it was stopped
  tried,    // a start has failed
  started,
};

class LookPlan {
 public:
  // Indices into `resources`: those to look at now; there may be none. `all`: also those that are
  // not due.
  [[nodiscard]] std::vector<std::size_t> begin(const std::vector<Resource>& resources, bool all,
                                               Nanoseconds now);
  // How the looks at these have ended, in their order.
  [[nodiscard]] Sight end(const std::vector<Resource>& resources, const std::vector<StepEnd>& ends);
  // The status with which a look at one of them ends while it is down, if it has shown one that
  // would mean something else.
  [[nodiscard]] std::optional<int> idle_at(const std::vector<Resource>& resources,
                                           std::size_t at) const;
  // The same of all, as an earlier plan had it.
  void recall(const std::vector<std::optional<int>>& idle);

  // It was started, and the last look has found it up.
  [[nodiscard]] bool is_up(std::size_t at) const {
    return past_ == Past::started && at < seen_.size() && seen_[at].health == Health::up;
  }

  void set_past(Past past) { past_ = past; }

 private:
  struct Seen {
    Health health = Health::unclear;
    std::string detail;
    std::optional<int> idle;  // the status with which its look ends while it does not run
    Nanoseconds at{};         // when it was asked for
  };

  Past past_ = Past::nothing;
  std::vector<Seen> seen_;
  std::vector<std::size_t> under_way_;
};

}  // namespace dexlock
