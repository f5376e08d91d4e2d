// Carries out the steps of the machines in the simulation, as src/cli/run does on a real system.
#include <utility>

#include "sim/users/run_user.hpp"

namespace dexlock::sim {

void RunUser::perform(HoldingStep step) {
  switch (step) {
    case HoldingStep::run_fence_hook:
    case HoldingStep::run_acquire_hook:
    case HoldingStep::run_command:
      return prepare_program(step == HoldingStep::run_command);
    case HoldingStep::record_fence:
      return record_fence();
    case HoldingStep::kill_leftovers:
      processes_->send_signal(kSigkill, true);
      return block(Blocker::leftovers);
    case HoldingStep::note_job_done:
      run_->claims.job_done = true;
      return;
    case HoldingStep::note_outcome:
      run_->claims.succeeded = run_->holding.has_succeeded();
      return note_outcome(run_->holding.status().shell_status(), run_->holding.has_succeeded());
    case HoldingStep::release:
    case HoldingStep::run_lost_hook:
    case HoldingStep::exit:
      run_->claims.releases = step == HoldingStep::release;
      return end_run();
    default:
      return;  // Messages and --min-hold are not simulated.
  }
}

void RunUser::perform(const GuardianStep& step) {
  using Kind = GuardianStep::Kind;
  Run& run = *run_;
  GuardianMachine& machine = *run.guardian;
  switch (step.kind) {
    case Kind::read_requests:
      for (const Wanted& wanted : std::exchange(run.requests, {})) {
        machine.on_release_request(wanted.who, wanted.replace);
      }
      return;
    case Kind::read_clock:
      return machine.on_clock(host_.now());
    case Kind::read_lease:
      return read_lease();
    case Kind::read_program:
      run.idle_rounds = processes_->has_new_report() ? 0 : run.idle_rounds + 1;
      return machine.on_program(processes_->take_report());
    case Kind::read_signals:
      for (const int signal : std::exchange(run.signals, {})) {
        machine.on_signal(signal);
      }
      return;
    case Kind::read_survivors:
      return report_search(!processes_->is_empty());
    case Kind::read_workers:
      return report_search(processes_->has_workers());
    case Kind::reap_hooks:
      if (run.wanted_hook_ends_at && *run.wanted_hook_ends_at <= sim_.now()) {
        run.wanted_hook_ends_at.reset();
        machine.on_wanted_hook_ended();
      }
      return;
    case Kind::start:
      return start_program();
    case Kind::publish_deadlines:
      if (elapsed_for_holder(machine.kill_deadline(), host_.now()) + ladder().kill_at <
          elapsed_for_holder(work_.start, host_.now())) {
        report_fault("gives its sentinel a later deadline than the lease permits");
      }
      return processes_->set_deadline(machine.kill_deadline());
    case Kind::signal_all:
    case Kind::signal_command:
      return send_signal(step.signal, step.kind == Kind::signal_all);
    case Kind::signal_workers:
      return processes_->signal_workers(step.signal);
    case Kind::continue_all:
      return processes_->continue_all();
    case Kind::suspend_self:
      sim_.counts.add(Seen::run_suspends);
      return pause_for_a_while();
    case Kind::start_wanted_hook:
      if (std::exchange(run.wanted_hook_ends_at, within(terms_.lease / 4))) {
        report_fault("runs two --on-wanted hooks at the same time");
      }
      return;
    case Kind::wait:
      return block(Blocker::poll, step.until);
    case Kind::finish:
      run.holding.on_program_ended(machine.result());
      return run.guardian.reset();
    default:
      return;  // The other steps do not affect the simulated processes.
  }
}

void RunUser::report_search(bool has_found) {
  run_->guardian->on_survivors(has_found);
  if (run_->history.search_time.count() != 0) {
    block(Blocker::search, host_.now().boot + run_->history.search_time);
  }
}

void RunUser::block(Blocker blocker, Nanoseconds until) {
  constexpr std::uint32_t kIdleRoundsMax = 200'000;  // Polling for an hour takes fewer rounds.
  if (run_->idle_rounds > kIdleRoundsMax) {
    sim_.findings.add(sim_.now(), "progress", name_ + " is in a busy loop");
  }
  run_->blocker = blocker;
  run_->blocked_until = until;
}

void RunUser::prepare_program(bool is_command) {
  Run& run = *run_;
  ProgramHistory& history = processes_->history;
  if (history.status != Termination{} || history.was_interrupted || run.history.fence_failed) {
    report_fault("continues after a hook that has failed or was interrupted");
  }
  run.settings.time_limit.reset();
  if (run.is_disturbed && chance(300'000)) {
    run.settings.time_limit = up_to(is_command ? sim_.scenario.hold_max : terms_.lease / 2);
  }
  history = {.is_command = is_command, .time_limit = run.settings.time_limit};
  run.wanted_hook_ends_at.reset();
  run.guardian.emplace(run.settings);
}

void RunUser::start_program() {
  Run& run = *run_;
  ProgramHistory& history = processes_->history;
  if (run.is_disturbed && chance(20'000)) {
    history.status = Termination::with(ExitStatus::not_found);
    run.guardian->on_start_failed(history.status);
    return;
  }
  const auto duration =
      history.is_command ? run.command.duration : up_to(terms_.lease / (sim_.healed ? 20 : 4));
  if (!processes_->start(run.guardian->kill_deadline(), duration, chance(250'000) ? 1 : 0)) {
    run.guardian->on_start_refused();
    return;
  }
  if (run.replaced_at) {
    run.replaced_at = sim_.now();
  }
  if (history.is_command) {
    on_command_started();
  } else {
    note("starts a hook");
    sim_.counts.add(Seen::run_hooks);
  }
  begin_work(lease_->tokens());
}

// This is the age that the lease reports, unless an injected bug has changed it.
void RunUser::read_lease() {
  const Nanoseconds age = elapsed_for_holder(work_.start, host_.now());
  const bool holds = lease_->holds();
  ProgramHistory& history = processes_->history;
  if (!holds || age >= ladder().signal_at) {
    run_->idle_rounds = history.saw_danger ? run_->idle_rounds : 0;
    history.saw_danger = true;
    history.saw_danger_before_exit =
        history.saw_danger_before_exit || processes_->is_main_running();
  }
  run_->guardian->on_lease(holds, age);
}

void RunUser::send_signal(int signal, bool to_all) {
  if (signal != kSigkill) {
    note("sends signal " + std::to_string(signal) + (to_all ? " to all" : " to the main process"));
    if (to_all && run_->settings.signals_command_alone && processes_->is_main_running() &&
        !run_->guardian->has_lost_lock()) {
      report_fault("signals all processes despite --signals-to command");
    }
  }
  processes_->send_signal(signal, to_all);
}

void RunUser::record_fence() {
  block(Blocker::fence);
  sim_.counts.add(Seen::run_fences);
  lease_->start_fenced(terms_.lease, while_current([this](const Result<void>& recorded) {
                         run_->blocker = Blocker::none;
                         run_->history.fence_failed = !recorded;
                         run_->holding.on_fence_recorded(recorded.has_value());
                       }));
}

}  // namespace dexlock::sim
