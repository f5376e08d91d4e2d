// The users of a run in which a holder dies, and only impatient clients without saved state are
// there to take over.
//
// Threads: none.
#pragma once

#include <optional>
#include <string>

#include "sim/users/run_user.hpp"

namespace dexlock::sim {

class TakeoverUser final : public RunUser {
 public:
  enum class Role {
    survivor,     // It holds the lock or one permit for as long as it can.
    victim,       // It does the same, but it is killed and never restarted.
    tries,        // Each of the others starts a short job in a new container, again and again.
    waits,        // Its wait limit is shorter than the lease.
    never_queues  // Its limit on the queue is zero.
  };

  TakeoverUser(Host& host, Role role);

  bool is_satisfied() const override { return satisfied_ || is_service(); }

 private:
  std::optional<Nanoseconds> user_timer() const override { return next_step_; }
  void on_user_timer() override;
  void on_granted() override;
  void on_refused(const Error&) override { on_released(); }
  void on_released() override;
  void on_process_lost() override { on_released(); }
  std::string state_text() const override { return "trying to take over"; }

  [[nodiscard]] bool is_service() const { return role_ == Role::survivor || role_ == Role::victim; }
  void start_job();

  Role role_;
  std::optional<Nanoseconds> next_step_;
};

}  // namespace dexlock::sim
