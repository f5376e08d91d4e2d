// Decides what `run` does between the grant and its own exit: which programs it starts, which
// outcome it stores, whether it releases the lock, and its exit status.
//
// The driver calls next() and carries out the step. It runs each program with a GuardianMachine.
//
// Threads: one.      Never does: I/O, read a clock.
#pragma once

#include <deque>
#include <initializer_list>

#include "cli/run/rules/program_result.hpp"

namespace dexlock {

struct HoldingSettings {
  enum class Previous { none, known, unknown };
  Previous previous = Previous::none;  // This is the holder that has to be fenced.
  bool has_acquire_hook = false;
  bool runs_once = false;
};

enum class HoldingStep {
  // The driver answers these three with on_program_ended().
  run_fence_hook,
  run_acquire_hook,
  run_command,
  record_fence,  // The driver answers with on_fence_recorded().

  report_unknown_previous,
  report_too_late,
  report_replaced,
  report_ran_too_long,
  report_hook_interrupted,
  report_hook_failed,
  report_job_not_done,

  dismiss_sentinel,  // The command's daemons keep running.
  kill_leftovers,    // This step ends when all processes of the hooks are gone.
  note_job_done,
  note_outcome,
  hold_for_minimum,
  release,
  run_lost_hook,
  exit
};

class HoldingMachine {
 public:
  explicit HoldingMachine(const HoldingSettings& settings);

  [[nodiscard]] HoldingStep next();

  void on_program_ended(const ProgramResult& result);
  void on_fence_recorded(bool succeeded);
  // The servers show that the lease expired while the last program was running, although this
  // machine's clocks do not. The driver calls this after on_program_ended() or the release.
  void on_unnoticed_expiry();

  [[nodiscard]] const ProgramResult& last_program() const { return last_; }
  // These are final once the last program has ended.
  [[nodiscard]] Termination status() const { return status_; }
  [[nodiscard]] bool has_succeeded() const;
  [[nodiscard]] bool was_interrupted() const;
  [[nodiscard]] bool has_lost_lock() const;
  [[nodiscard]] bool has_started_program() const { return has_started_program_; }

 private:
  using Fate = ProgramResult::Fate;

  void on_hook_ended();
  void on_command_ended();
  void give_up(Termination status, std::initializer_list<HoldingStep> reports);

  bool runs_once_;
  bool has_started_program_ = false;  // This applies to the last program.
  std::deque<HoldingStep> steps_;
  HoldingStep current_ = HoldingStep::exit;
  ProgramResult last_;
  Termination status_;
};

}  // namespace dexlock
