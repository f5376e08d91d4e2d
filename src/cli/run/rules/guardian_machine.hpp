// Decides when `run` starts, signals and kills one program, and how that program has ended.
//
// A worker is a process of the program that has no session of its own. A daemon has one.
//
// The driver calls next() and carries out the step. Reading a clock is a step too, because the
// order of the readings is what makes a decision safe. See docs/internals/guardian.md.
//
// Invariants:  any amount of time may pass between two steps;
//              a deadline is never later than the lease permits;
//              once the lock counts as lost, a late renewal changes nothing.
// Threads:     one.      Never does: I/O, read a clock.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "base/instant.hpp"
#include "cli/run/rules/program_result.hpp"
#include "protocol/lease/timing.hpp"

namespace dexlock {

struct GuardianSettings {
  Terms terms{};
  std::optional<Nanoseconds> time_limit{};
  int stop_signal = kSigterm;
  bool signals_command_alone = false;
  bool is_replaceable = false;
  bool has_watchdog = false;
  bool has_degraded_hook = false;
  bool has_wanted_hook = false;
};

// This is what the sentinel has reported about the program's main process.
struct ProgramReport {
  bool has_ended = false;
  Termination status{};
  Instant ended_at{};
  bool was_overdue = false;     // The sentinel killed all processes at its deadline.
  bool left_processes = false;  // Other processes still existed when it exited.
  bool sentinel_died = false;   // The kernel has killed only the main process.
  bool was_suspended = false;   // Job control has stopped it since the previous report.
};

struct GuardianStep {
  enum class Kind {
    // The driver answers these steps before it calls next() again.
    read_requests,   // on_release_request() for each new request
    read_clock,      // on_clock()
    read_lease,      // on_lease()
    read_program,    // on_program()
    read_signals,    // on_signal() for each pending signal
    read_survivors,  // on_survivors()
    read_workers,    // on_survivors(), but daemons do not count
    reap_hooks,      // on_wanted_hook_ended(), if it has
    arm_watchdog,    // on_watchdog_armed() or on_start_failed()
    start,           // on_start_refused() or on_start_failed(), unless it succeeds

    publish_deadlines,  // Pass kill_deadline() to the sentinel and work_deadline() to the program.
    feed_watchdog,
    signal_all,
    signal_command,
    signal_workers,
    continue_all,
    continue_sentinel,
    suspend_self,
    give_terminal,
    start_degraded_hook,
    start_wanted_hook,  // The hook receives the latest request.
    report_loss,
    report_overdue,
    report_late_exit,
    report_dead_sentinel,
    report_workers,
    wait,   // Wait until the boot clock shows `until`, or until there is something new to read.
    finish  // result() is final.
  };

  Kind kind{};
  int signal = 0;
  Nanoseconds until{};
};

class GuardianMachine {
 public:
  explicit GuardianMachine(const GuardianSettings& settings);

  [[nodiscard]] GuardianStep next();

  void on_release_request(const std::string& who, bool replaces);
  void on_clock(Instant present);
  void on_lease(bool holds, Nanoseconds age);
  void on_program(const ProgramReport& report) { program_ = report; }
  void on_signal(int signal);
  void on_survivors(bool any) { has_survivors_ = any; }
  void on_wanted_hook_ended() { wanted_hook_runs_ = false; }
  void on_watchdog_armed(Nanoseconds interval) { watchdog_interval_ = interval; }
  // The sentinel did not start the program before kill_deadline().
  void on_start_refused();
  void on_start_failed(Termination status);

  [[nodiscard]] Instant kill_deadline() const;
  // Returns the boot time of the stop signal, or zero if the lock is lost.
  [[nodiscard]] Nanoseconds work_deadline() const;
  [[nodiscard]] Instant lease_start() const { return lease_start_; }
  [[nodiscard]] Instant clock_reading() const { return now_; }
  [[nodiscard]] bool has_lost_lock() const { return is_lost_; }
  [[nodiscard]] const ProgramResult& result() const { return result_; }

 private:
  using Kind = GuardianStep::Kind;
  // A phase runs when the driver has carried out all earlier steps.
  using Phase = void (GuardianMachine::*)();

  void begin_round();
  void read_lease();
  void date_lease();
  void decide();
  void end_round();
  void stay_finished();

  void start();
  void enforce_lease();
  void forward_signals();
  void enforce_time_limit();
  void stop_workers();
  void warn_if_degraded();
  void finish();
  void add(Kind kind, int signal = 0) { steps_.push_back({.kind = kind, .signal = signal}); }

  [[nodiscard]] Nanoseconds lease_age() const { return elapsed_for_holder(lease_start_, now_); }
  [[nodiscard]] Nanoseconds lease_age_at_exit() const;
  [[nodiscard]] Nanoseconds running_time() const;
  [[nodiscard]] bool lease_permits_work() const;
  [[nodiscard]] bool may_feed_watchdog() const;
  [[nodiscard]] bool is_stopping() const;
  [[nodiscard]] bool exited_after_lease() const;
  [[nodiscard]] bool has_failed() const;
  [[nodiscard]] bool awaits_survivors() const;
  [[nodiscard]] Kind search_step() const;
  [[nodiscard]] Nanoseconds time_to_wait() const;

  GuardianSettings settings_;
  StopLadder ladder_;
  Phase phase_ = &GuardianMachine::read_lease;
  std::vector<GuardianStep> steps_;
  std::size_t steps_taken_ = 0;

  Instant now_;
  Instant previous_reading_;
  std::optional<Nanoseconds> woke_at_;
  bool holds_ = false;
  Nanoseconds reported_age_{};
  int lease_readings_ = 0;
  Instant lease_start_;

  bool is_started_ = false;
  std::optional<Nanoseconds> started_at_;
  std::optional<Nanoseconds> watchdog_interval_;
  ProgramReport program_;
  bool ended_before_round_ = false;
  std::optional<bool> has_survivors_;  // This is empty unless the present round has searched.
  std::vector<int> signals_to_forward_;
  bool has_waited_ = false;
  bool is_suspended_ = false;

  bool is_lost_ = false;
  bool is_replaced_ = false;
  bool is_over_limit_ = false;  // This also applies to a program that is being replaced.
  bool has_signaled_all_ = false;
  std::optional<Nanoseconds> signaled_workers_at_;
  bool is_degraded_ = false;
  bool has_new_request_ = false;
  bool wanted_hook_runs_ = false;
  ProgramResult result_;
};

}  // namespace dexlock
