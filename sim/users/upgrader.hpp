// An operator who repeats `dex-lock database --upgrade` until it succeeds, while locks are in use.
//
// Threads: none.
#pragma once

#include <optional>
#include <string>

#include "sim/users/user.hpp"

namespace dexlock::sim {

class Upgrader final : public User {
 public:
  explicit Upgrader(Host& host) : User(host), next_run_(within(sim_.scenario.faulty / 2)) {}

  bool is_satisfied() const override { return true; }

 private:
  std::optional<Nanoseconds> own_timer() const override;
  void on_own_timer() override;
  void on_killed() override { next_run_ = within(2 * sim_.scenario.lease); }
  std::string state_text() const override { return process_ ? "upgrading" : "idle"; }

  void run_command(Process& process);

  std::optional<Nanoseconds> next_run_;
};

}  // namespace dexlock::sim
