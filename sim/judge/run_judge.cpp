#include "sim/judge/run_judge.hpp"

#include <chrono>

#include "protocol/lease/timing.hpp"

namespace dexlock::sim {
namespace {

// A run that is not paused notices any change within this time.
Nanoseconds reaction_time_of(const RunHistory& history) {
  return std::chrono::milliseconds(25) + 4 * history.search_time;
}

bool outlasted_time_limit(const ProgramHistory& program, Nanoseconds by = {}) {
  return program.time_limit && program.running_time >= *program.time_limit + by;
}

bool outlasted_replacement(const ProgramHistory& program, Nanoseconds by = {}) {
  return program.replaced_at && program.exited_at >= *program.replaced_at + by;
}

std::string fault_of_lost_run(const RunClaims& claims, const RunHistory& history) {
  const ProgramHistory& program = history.program;
  const StopLadder ladder = stop_ladder(history.terms);
  const bool is_late = claims.status == Termination::with(ExitStatus::lost_late);
  if (!program.saw_danger && !history.was_paused) {
    return "its lease was never in danger";
  }
  if (!program.has_started) {
    return is_late ? "it has not started the program" : "";
  }
  if (claims.succeeded) {
    return "it stores an outcome";
  }
  const bool had_to_stop_workers =
      program.left_workers && (program.status != Termination{} || history.was_signaled);
  if (!program.saw_danger_before_exit && !program.was_killed_by_sentinel && !had_to_stop_workers &&
      !program.sentinel_died && !outlasted_time_limit(program) && !outlasted_replacement(program) &&
      program.lease_age_at_exit + history.clock_error < history.terms.lease) {
    return "the program exited by itself while the lock was held";
  }
  if (!is_late) {
    return program.lease_age_when_gone > ladder.gone_by + history.clock_error
               ? "a process outlived the stop timeout"
               : "";
  }
  // After a pause, only the sentinel can know when the last process was gone.
  const bool can_know = program.was_killed_by_sentinel || !history.was_paused;
  const Nanoseconds spare = ladder.gone_by - ladder.kill_at - program.gone_after_deadline;
  return can_know && spare > reaction_time_of(history) + history.clock_error
             ? "all processes were gone in time"
             : "";
}

std::string fault_of_run_status(Termination status, const RunHistory& history) {
  const ProgramHistory& program = history.program;
  if (program.lease_age_at_exit >= history.terms.lease + history.clock_error) {
    return "the program outlived the lease";
  }
  if (status == Termination::with(ExitStatus::superseded)) {
    return outlasted_replacement(program) || (program.replaced_at && outlasted_time_limit(program))
               ? ""
               : "no newer run has replaced the program";
  }
  if (status == Termination::with(ExitStatus::ran_too_long)) {
    return outlasted_time_limit(program) ? "" : "the program kept its time limit";
  }
  if (program.is_command) {
    const Nanoseconds reaction = reaction_time_of(history);
    if (!history.was_paused &&
        (outlasted_time_limit(program, reaction) || outlasted_replacement(program, reaction))) {
      return "it should have stopped the command";
    }
    return status == program.status ? "" : "the command had another status";
  }
  if (status.signal != 0) {
    return history.was_signaled || status.signal == kSighup || status == program.status
               ? ""
               : "it has received no signal";
  }
  if (program.was_interrupted) {
    return "it was interrupted during a hook";
  }
  const bool has_failed =
      program.status != Termination{} || outlasted_time_limit(program) || history.fence_failed;
  return has_failed && status != Termination{} ? "" : "that is not the result of its hook";
}

}  // namespace

std::string fault_of_run(const RunClaims& claims, const RunHistory& history) {
  const ProgramHistory& program = history.program;
  const bool exits_with_zero = claims.status == Termination{};
  const bool is_success = exits_with_zero && program.is_command && program.has_completed;
  if ((claims.job_done || claims.succeeded == true) && !is_success) {
    return "it records a success for a job that has not succeeded";
  }
  if (exits_with_zero && !history.was_signaled &&
      (claims.succeeded != true || claims.job_done != claims.runs_once)) {
    return "it does not record the success";
  }
  if (claims.status == Termination::with(ExitStatus::lost) ||
      claims.status == Termination::with(ExitStatus::lost_late)) {
    return fault_of_lost_run(claims, history);
  }
  if (!claims.releases || !claims.succeeded) {
    return "it does not release the lock with an outcome";
  }
  return fault_of_run_status(claims.status, history);
}

}  // namespace dexlock::sim
