// Decides when an application is warned that its requests wait for something other than a holder.
// An outage affects all of its locks, but it gets only one warning.
//
// Threads: the event loop's.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "client/engine/timer.hpp"

namespace dexlock {

enum class Obstacle { outage, stand_in, closed_lock };

class WaitWarnings {
 public:
  explicit WaitWarnings(std::function<void(const std::string&)> deliver)
      : deliver_(std::move(deliver)) {}

  // An obstacle counts as a new one if a lock has been granted since its warning, and a minute has
  // passed.
  void warn(Obstacle obstacle, const std::string& name, const std::string& why, SteadyTime now) {
    const auto last = latest_.find(obstacle);
    if (deliver_ && (last == latest_.end() ||
                     (last->second.grants < grants_ && now - last->second.at >= kLeastInterval))) {
      latest_[obstacle] = {now, grants_};
      deliver_("warning: still waiting for lock " + name + ": " + why);
    }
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
