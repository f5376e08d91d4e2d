// An operator who repeatedly freezes a lock, sometimes waits until it is free, and unfreezes it.
//
// Threads: none.
#pragma once

#include <optional>
#include <string>

#include "sim/users/user.hpp"

namespace dexlock::sim {

class Freezer final : public User {
 public:
  Freezer(Host& host, std::string name);

  bool is_satisfied() const override { return true; }

 private:
  std::optional<Nanoseconds> own_timer() const override;
  void on_own_timer() override;
  void on_killed() override { next_call_ = within(sim_.scenario.lease); }
  std::string state_text() const override { return freezes_ ? "freezing" : "unfreezing"; }

  void run_command(Process& process);

  std::string lock_;
  bool freezes_ = false;
  Nanoseconds next_call_{};
  std::optional<Record> frozen_record_;
};

}  // namespace dexlock::sim
