// An operator who runs `dex-lock prune --idle 0` again and again, while the locks are in use.
//
// Threads: none.
#pragma once

#include <optional>
#include <string>

#include "sim/users/user.hpp"

namespace dexlock::sim {

class Pruner final : public User {
 public:
  explicit Pruner(Host& host) : User(host), next_run_(within(sim_.scenario.lease)) {}

  bool is_satisfied() const override { return true; }

 private:
  std::optional<Nanoseconds> own_timer() const override;
  void on_own_timer() override;
  void on_killed() override { next_run_ = within(sim_.scenario.lease); }
  std::string state_text() const override { return process_ ? "pruning" : "idle"; }

  void run_command(Process& process);

  Nanoseconds next_run_{};
};

}  // namespace dexlock::sim
