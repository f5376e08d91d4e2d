// Decides when an application is warned that its requests wait for something other than a holder.
// An outage affects all of its locks, but it gets only one warning.
//
// Threads: the event loop's.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "client/engine/timer.hpp"

namespace dexlock {

enum class Obstacle { outage, stand_in, closed_lock };

// A briefer obstacle, such as a connection that is being replaced, deserves no warning.
inline constexpr std::chrono::seconds kWaitWarningDelay{1};

class WaitWarnings {
 public:
  explicit WaitWarnings(std::function<void(const std::string&)> deliver)
      : deliver_(std::move(deliver)) {}

  // An obstacle counts as a new one if a lock has been granted since its warning. Within a minute
  // of that warning, this only returns the time at which to call it again.
  std::optional<SteadyTime> warn(Obstacle obstacle, const std::string& name, const std::string& why,
                                 SteadyTime now) {
    const auto last = latest_.find(obstacle);
    if (!deliver_ || (last != latest_.end() && last->second.grants == grants_)) {
      return std::nullopt;
    }
    if (last != latest_.end() && now < last->second.at + kLeastInterval) {
      return last->second.at + kLeastInterval;
    }
    latest_[obstacle] = {now, grants_};
    deliver_("warning: still waiting for lock " + name + ": " + why);
    return std::nullopt;
  }
  void note_grant() { ++grants_; }

 private:
  static constexpr std::chrono::minutes kLeastInterval{1};
  struct Warning {
    SteadyTime at;
    std::uint64_t grants = 0;
  };

  std::function<void(const std::string&)> deliver_;
  std::map<Obstacle, Warning> latest_;
  std::uint64_t grants_ = 0;
};

}  // namespace dexlock
