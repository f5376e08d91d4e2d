#include "sim/users/run_user.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace dexlock::sim {
namespace {

std::optional<Nanoseconds> earlier_event(std::optional<Nanoseconds> a,
                                         std::optional<Nanoseconds> b) {
  return a && b ? std::min(a, b) : a ? a : b;
}

}  // namespace

void RunUser::run_command(Command command) {
  const bool is_disturbed = sim_.fault(sim_.scenario.disturbed_runs);
  HoldingSettings holding{.has_acquire_hook = is_disturbed && chance(300'000),
                          .runs_once = !command.once.empty()};
  if (const auto previous = lease_->previous()) {
    holding.previous =
        previous->known ? HoldingSettings::Previous::known : HoldingSettings::Previous::unknown;
  }
  Run& run = run_.emplace(Run{.command = std::move(command), .holding = HoldingMachine(holding)});
  run.settings = {.terms = terms_, .is_replaceable = run.command.is_replaceable};
  run.claims.runs_once = holding.runs_once;
  run.history.terms = terms_;
  run.history.was_paused = is_stalled() || is_thread_paused_;
  run.history.clock_error = sim_.scenario.clocks == ClockFaults::slew
                                ? ladder().gone_by / 5
                                : std::chrono::milliseconds(2);
  run.earlier_stalls = stalls_;
  earlier_freezes_ = freezes_;
  processes_.emplace(host_, work_.start, work_.limit);
  if (is_disturbed) {
    draw_disturbances();
  }
}

void RunUser::finish_command(Nanoseconds span) {
  if (!run_) {
    release();
    return;
  }
  run_->command.duration = std::min(run_->command.duration.value_or(span), span);
  processes_->complete_by(sim_.now() + span);
}

void RunUser::deliver_request(const Wanted& wanted) {
  if (!run_) {
    return;
  }
  run_->requests.push_back(wanted);
  if (wanted.replace && run_->command.is_replaceable && !run_->replaced_at) {
    note("is replaced");
    run_->replaced_at = sim_.now();
  }
  if (wanted.replace && sim_.planted(Plant::replaced_at_work)) {
    run_.reset();
    release();
  }
}

void RunUser::on_lost(const std::string&) {
  if (run_) {
    run_->is_loss_signaled = true;
  }
}

Nanoseconds RunUser::work_limit() const {
  return sim_.planted(Plant::stopped_late) ? ladder().gone_by + Nanoseconds(terms_.lease) / 2
                                           : ladder().gone_by - kAtOnce;
}

std::optional<Nanoseconds> RunUser::own_timer() const {
  return earlier_event(user_timer(), next_step_time());
}

std::optional<Nanoseconds> RunUser::next_step_time() const {
  if (!run_ || is_thread_paused_ || run_->blocker == Blocker::fence ||
      (run_->blocker == Blocker::leftovers && !processes_->is_empty())) {
    return std::nullopt;
  }
  const Run& run = *run_;
  const bool keeps_polling = run.blocker == Blocker::poll && !processes_->has_new_report() &&
                             run.signals.empty() && run.requests.empty() &&
                             (!run.is_loss_signaled || run.guardian->has_lost_lock());
  return keeps_polling || run.blocker == Blocker::search
             ? host_.clock().when_boot_shows(run.blocked_until, sim_.now())
             : sim_.now();
}

void RunUser::on_own_timer() {
  if (const auto due = user_timer(); due && *due <= sim_.now()) {
    on_user_timer();
    return;
  }
  sim_.counts.add(Seen::run_wakeups);
  run_->blocker = Blocker::none;
  while (run_ && run_->blocker == Blocker::none && !is_stalled() && !is_thread_paused_) {
    if (run_->guardian) {
      perform(run_->guardian->next());
    } else {
      perform(run_->holding.next());
    }
    maybe_pause();
  }
}

std::optional<Nanoseconds> RunUser::guard_timer() const {
  if (!processes_ || work_.frozen || host_.is_suspended()) {
    return std::nullopt;
  }
  return earlier_event(processes_->next_event(), run_ ? run_->next_disturbance : std::nullopt);
}

void RunUser::guard() {
  track_lease();
  if (!processes_ || work_.frozen || host_.is_suspended()) {
    return;
  }
  if (work_.on && freezes_ == earlier_freezes_ &&
      elapsed_for_holder(work_.start, host_.now()) > ladder().gone_by) {
    report_fault("has a process that is still running after the stop timeout");
  }
  processes_->advance();
  if (run_ && run_->next_disturbance && *run_->next_disturbance <= sim_.now()) {
    disturb();
    processes_->advance();
  }
  if (!needs_lock() && !(lease_ && sim_.planted(Plant::belief_until_released))) {
    end_work();
  }
}

// A command that exits under the lock may leave daemons behind, and also workers if it succeeds. If
// it was being stopped, end_run() checks that it has not.
bool RunUser::needs_lock() const {
  const ProgramHistory& program = processes_->history;
  const bool may_leave_daemons =
      run_ && program.is_command && program.has_started && !processes_->is_main_running() &&
      !program.saw_danger_before_exit && !program.sentinel_died &&
      (program.status == Termination{} || !processes_->has_workers()) &&
      program.lease_age_at_exit < terms_.lease + run_->history.clock_error;
  return !processes_->is_empty() && !may_leave_daemons;
}

// The sentinel kills everything when `run` dies.
void RunUser::on_orphaned(bool work_goes_on) {
  run_.reset();
  if (work_goes_on && processes_ && !processes_->is_empty()) {
    processes_->kill_all(true);
  } else {
    processes_.reset();
    end_work();
  }
}

void RunUser::end_run() {
  RunHistory& history = run_->history;
  RunClaims& claims = run_->claims;
  history.program = processes_->history;
  history.program.replaced_at = run_->replaced_at;
  history.was_paused = history.was_paused || stalls_ != run_->earlier_stalls;
  claims.status = run_->holding.status();
  const std::string exits = "exits with " + std::to_string(claims.status.shell_status());
  note(exits);
  bool was_stopped = false;
  for (const auto& [status, counter] : {std::pair(ExitStatus::lost, Seen::runs_lost),
                                        {ExitStatus::lost_late, Seen::runs_late},
                                        {ExitStatus::ran_too_long, Seen::runs_too_long},
                                        {ExitStatus::superseded, Seen::runs_replaced}}) {
    if (claims.status == Termination::with(status)) {
      sim_.counts.add(counter);
      was_stopped = true;
    }
  }
  const ProgramHistory& program = history.program;
  if (!processes_->is_empty() && (was_stopped || !program.is_command || program.sentinel_died)) {
    report_fault(exits + ", but has left a process running");
  } else if (processes_->has_workers() && claims.succeeded == false) {
    report_fault(exits + ", but has left a worker of a failed command running");
  } else if (const std::string fault = fault_of_run(claims, history); !fault.empty()) {
    report_fault(exits + ", but " + fault);
  }
  if (program.is_command && program.has_completed && program.status == Termination{}) {
    sim_.counts.add(Seen::runs_succeeded);
    if (claims.runs_once) {
      const auto& [name, token] = *work_.tokens.begin();
      sim_.checkers.lock(name).jobs.on_ended_well(run_->command.once, FencingToken{token});
    }
  }
  const bool is_done =
      claims.job_done || (claims.runs_once && sim_.planted(Plant::failed_job_done));
  if (!sim_.planted(Plant::belief_until_released)) {
    end_work();
  }
  run_.reset();
  processes_.reset();
  // A lost lease is released too, because a program that uses the library may do that.
  release(is_done);
}

// Injected bugs are aimed at the other checkers, which have to find them without this one.
void RunUser::report_fault(const std::string& text) {
  if (sim_.plant == Plant::none && sim_.scenario.clocks != ClockFaults::unbounded) {
    sim_.findings.add(sim_.now(), "run", name_ + ' ' + text);
  }
}

}  // namespace dexlock::sim
