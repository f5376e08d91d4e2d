// A user whose work is a command under `dex-lock run`. It drives the shipped HoldingMachine and
// GuardianMachine with a real lease and simulated processes, and makes no decision of its own about
// stopping. A subclass decides when to request the lock, and how long the command takes.
//
// Threads: none. Like the main thread of `run`, the machines work outside the engine's event loop.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cli/run/rules/guardian_machine.hpp"
#include "cli/run/rules/holding_machine.hpp"
#include "sim/users/command_processes.hpp"
#include "sim/users/lease_holder.hpp"

namespace dexlock::sim {

class RunUser : public LeaseHolder {
 public:
  using LeaseHolder::LeaseHolder;

 protected:
  struct Command {
    std::optional<Nanoseconds> duration{};  // Without this, it runs until it is stopped.
    std::string once{};
    bool is_replaceable = false;
  };

  [[nodiscard]] virtual std::optional<Nanoseconds> user_timer() const = 0;
  virtual void on_user_timer() = 0;
  virtual void on_command_started() {}

  // Call this from on_granted(). The run ends with on_released() or on_process_lost().
  void run_command(Command command);
  // Lets the command complete within `span`. Without a run, this withdraws the request.
  void finish_command(Nanoseconds span = {});
  void deliver_request(const Wanted& wanted);
  [[nodiscard]] bool is_running() const { return run_.has_value(); }
  [[nodiscard]] Nanoseconds up_to(Nanoseconds longest) const {
    return within(longest) - sim_.now();
  }

 private:
  // This is what keeps the run from taking its next step.
  enum class Blocker { none, poll, search, leftovers, fence };

  struct Run {
    Command command;
    HoldingMachine holding;
    GuardianSettings settings{};
    std::optional<GuardianMachine> guardian{};
    RunHistory history{};
    RunClaims claims{};
    std::uint64_t earlier_stalls = 0;

    Blocker blocker = Blocker::none;
    Nanoseconds blocked_until{};  // This is a boot time.
    std::vector<int> signals{};
    std::vector<Wanted> requests{};
    std::optional<Nanoseconds> replaced_at{};
    std::optional<Nanoseconds> wanted_hook_ends_at{};
    bool is_loss_signaled = false;

    bool is_disturbed = false;
    std::uint32_t pause_chance = 0;
    std::uint32_t idle_rounds = 0;
    std::optional<Nanoseconds> next_disturbance{};
  };

  // run_user.cpp connects the run to the simulation, and checks it.
  std::optional<Nanoseconds> own_timer() const final;
  void on_own_timer() final;
  std::optional<Nanoseconds> guard_timer() const final;
  void guard() final;
  void on_orphaned(bool work_goes_on) final;
  void on_rebooted() final { processes_.reset(); }
  void on_lost(const std::string&) final;
  Nanoseconds work_limit() const final;
  [[nodiscard]] std::optional<Nanoseconds> next_step_time() const;
  [[nodiscard]] bool needs_lock() const;
  void end_run();
  void report_fault(const std::string& text);

  // run_user_steps.cpp carries out the steps of the machines.
  void perform(HoldingStep step);
  void perform(const GuardianStep& step);
  void prepare_program(bool is_command);
  void start_program();
  void read_lease();
  void send_signal(int signal, bool to_all);
  void record_fence();
  void report_search(bool has_found);
  void block(Blocker blocker, Nanoseconds until = {});

  // run_user_faults.cpp disturbs the run.
  void draw_disturbances();
  void disturb();
  void receive_signal(int signal);
  void maybe_pause();
  void pause_for_a_while();

  std::optional<Run> run_;
  std::optional<CommandProcesses> processes_;
  std::uint64_t earlier_freezes_ = 0;
  bool is_thread_paused_ = false;  // The engine keeps renewing the lease meanwhile.
};

}  // namespace dexlock::sim
