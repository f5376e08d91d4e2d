// Plays out the loss of a majority, and the operator's `reconfigure --from-minority`. The survivors
// go down first, so that they miss grants and often a raise of the tokens. They return when the
// other servers are lost. After the recovery, the lost servers may come back one at a time, and
// the operator runs `status` until each is retired.
//
// Threads: none.
#pragma once

#include <optional>
#include <string>

#include "sim/users/idle_locks.hpp"
#include "sim/users/reconfigurer.hpp"

namespace dexlock::sim {

class Rescuer final : public User {
 public:
  // `members` must be at least three. `announce` receives the list of the recovered group.
  Rescuer(Host& host, Fleet::Servers members, Reconfigurer::Announce announce);

  bool is_satisfied() const override { return stage_ == Stage::done; }

 private:
  enum class Stage { healthy, survivors_down, majority_lost, recovered, done };

  std::optional<Nanoseconds> own_timer() const override;
  void on_own_timer() override;
  void on_killed() override { next_step_ = within(sim_.scenario.lease); }
  std::string state_text() const override { return "recovering the group: " + last_error_; }

  void stop_survivors();
  void raise_tokens(Process& process);
  void lose_majority();
  void recover(Process& process);
  void await_retirement(Process& process);

  const Fleet::Servers members_;
  const std::string group_;
  const IdleLocks idle_lock_;  // Every member has it, so it must survive.
  Reconfigurer::Announce announce_;
  Fleet::Servers survivors_;
  Fleet::Servers list_;
  Fleet::Servers returning_;
  Stage stage_ = Stage::healthy;
  Nanoseconds next_step_{};
  std::string last_error_;
};

}  // namespace dexlock::sim
