// Postpones what happens to a lock until the child processes of its work have ended.
//
// Threads: one.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "cli/agent/agent_request.hpp"
#include "cli/agent/program_children.hpp"

namespace dexlock {

class ChildWaits {
 public:
  struct Wait {
    std::string name;           // This is the lock's name.
    std::uint64_t granted = 0;  // This is the start time of a child that began with the grant.
    // The running children count if their start time is in this range. Of those that start later,
    // only their descendants do, because the program may have other work.
    std::uint64_t since = 0;
    std::uint64_t before = std::numeric_limits<std::uint64_t>::max();
    bool counts_daemons = true;
    // `ended` is false if the children cannot be known, or if the time is up.
    std::function<void(bool ended)> then;
  };
  using Running = std::optional<ProgramChildren::Running>;

  explicit ChildWaits(ProgramChildren& children) : children_(children) {}

  // Returns the reason for the wait. If there is none, `then` has already been called.
  std::optional<std::string> add(AgentId lock, Wait wait, const Running& running);
  // Ends the waits that are over, and returns the boot time of the next call.
  std::optional<std::chrono::nanoseconds> check();
  // All waits end at this boot time at the latest.
  void give_up_at(std::chrono::nanoseconds time) { give_up_at_ = time; }

  [[nodiscard]] bool contains(AgentId lock) const { return waits_.contains(lock); }
  [[nodiscard]] std::size_t size() const { return waits_.size(); }

 private:
  struct Pending {
    Wait wait;
    std::chrono::nanoseconds warn_at;
    std::set<pid_t> counted{};
  };

  // Updates the counted children, and names one of them.
  std::optional<std::string> reason(Pending& pending, const Running& running, bool is_first) const;

  ProgramChildren& children_;
  std::map<AgentId, Pending> waits_;
  std::chrono::nanoseconds due_{};
  std::chrono::nanoseconds give_up_at_ = std::chrono::nanoseconds::max();
  bool has_given_up_ = false;
};

}  // namespace dexlock
