// How long the latest votes of one server took. This distinguishes a distant server, whose votes
// are all late, from a server that has stalled once.
//
// Threads: a plain value.
#pragma once

#include <algorithm>
#include <array>

#include "client/engine/timer.hpp"

namespace dexlock {

class VoteTimes {
 public:
  using Duration = SteadyTime::duration;

  // One stall delays all open requests, so overlapping votes count as one, with the shortest time.
  // They count separately if the server keeps falling behind, as a distant plain SSH server does.
  void observe(SteadyTime sent, SteadyTime now) {
    constexpr std::chrono::milliseconds kGrowth{5};
    if (sent < sampled_at_ && now - sent < times_.back() + kGrowth) {
      times_.back() = std::min(times_.back(), now - sent);
      return;
    }
    std::ranges::rotate(times_, times_.begin() + 1);
    times_.back() = now - sent;
    sampled_at_ = now;
  }

  // Returns zero until there are enough votes.
  [[nodiscard]] Duration shortest() const { return std::ranges::min(times_); }
  [[nodiscard]] Duration median() const {
    auto sorted = times_;
    std::ranges::sort(sorted);
    return sorted[sorted.size() / 2];
  }

 private:
  std::array<Duration, 4> times_{};
  SteadyTime sampled_at_ = SteadyTime::min();
};

}  // namespace dexlock
