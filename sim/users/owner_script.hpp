// A script that calls get-lock in a loop, and finally release-lock, handover or init-lock. Each
// call is a process with an engine of its own. The script works from a successful call until a call
// fails or the reported time has passed. Some scripts ask for other timeouts in each call.
//
// Threads: none.
#pragma once

#include <optional>
#include <string>

#include "client/ops/owner_operations.hpp"
#include "sim/users/user.hpp"

namespace dexlock::sim {

class OwnerScript final : public User {
 public:
  OwnerScript(Host& host, const std::string& name, const std::string& reservation_key = "");

 private:
  enum class Command { get, release, handover, init };

  std::optional<Nanoseconds> own_timer() const override;
  void on_own_timer() override;
  void on_killed() override;
  void on_rebooted() override;
  void on_healed() override;
  Tokens believed() const override;
  std::string state_text() const override;

  void choose_terms();
  void check_terms(const GetOutcome& outcome);
  void damage_files(const OwnerState& state);
  void run_command(Process& process);
  void on_got(const Result<GetOutcome>& outcome, const OwnedLock& lock);
  void on_released(const OwnedLock& lock);
  void give_up_sometimes();
  void end_call(Nanoseconds pause);

  OneShotOptions options_;
  Command command_ = Command::get;
  Nanoseconds began_{};  // The script started at this reading of the boot clock.
  Nanoseconds next_call_{};
  Nanoseconds hold_until_{};
  std::uint64_t token_ = 0;
  std::optional<Saved> loaded_;  // This is the state that the running call has started with.
  bool served_ = false;
  bool varies_terms_ = false;
};

}  // namespace dexlock::sim
