// An operator who repeatedly breaks the hold of a client. It leaves stand-ins alone.
//
// Threads: none.
#pragma once

#include <optional>
#include <string>

#include "sim/users/user.hpp"

namespace dexlock::sim {

class Breaker final : public User {
 public:
  explicit Breaker(Host& host) : User(host) { pause_briefly(); }

  bool is_satisfied() const override { return true; }

 private:
  std::optional<Nanoseconds> own_timer() const override;
  void on_own_timer() override;
  void on_killed() override { pause_briefly(); }
  std::string state_text() const override { return "breaking"; }

  void pause_briefly() { next_call_ = within(8 * sim_.scenario.lease); }
  void run_command(Process& process, FencingToken token);

  Nanoseconds next_call_{};
};

}  // namespace dexlock::sim
