// The options and faults of a disturbed run.
#include <chrono>
#include <string>

#include "sim/users/run_user.hpp"

namespace dexlock::sim {

void RunUser::draw_disturbances() {
  Run& run = *run_;
  run.is_disturbed = true;
  run.settings.stop_signal = chance(100'000) ? kSigkill : kSigterm;
  run.settings.signals_command_alone = chance(300'000);
  run.settings.has_degraded_hook = run.settings.has_wanted_hook = chance(500'000);
  run.pause_chance = chance(600'000) ? between(sim_.random, 1'000U, 50'000U) : 0;
  if (chance(300'000)) {
    run.history.search_time = up_to(std::chrono::milliseconds(15));
  }
  if (chance(500'000)) {
    run.next_disturbance = within(run.command.duration.value_or(terms_.lease));
  }
}

void RunUser::disturb() {
  run_->next_disturbance.reset();
  if (sim_.healed) {
    return;
  }
  if (chance(500'000)) {
    run_->next_disturbance = within(chance(500'000) ? terms_.lease / 10 : terms_.lease);
  }
  run_->idle_rounds = 0;
  switch (sim_.random.below(8)) {
    case 0:
      note("has its sentinel killed");
      sim_.counts.add(Seen::sentinels_killed);
      return processes_->kill_sentinel();
    case 1:
      note("receives Ctrl-Z");
      return processes_->suspend_from_terminal();
    case 2:
      return deliver_request({.who = "an operator"});
    case 3:
    case 4:
      return receive_signal(kSighup);
    case 5:
      return receive_signal(kSigint);
    default:
      // A service manager signals its main process first, and then all the others.
      receive_signal(kSigterm);
      return processes_->send_signal(kSigterm, true);
  }
}

void RunUser::receive_signal(int signal) {
  note("receives signal " + std::to_string(signal));
  sim_.counts.add(Seen::run_signals);
  run_->signals.push_back(signal);
  run_->history.was_signaled = run_->history.was_signaled || signal != kSighup;
  if (processes_->is_main_running()) {
    processes_->history.was_interrupted = true;
  }
}

// Most rounds only poll, so pauses concentrate on the rounds that follow a change.
void RunUser::maybe_pause() {
  if (!run_ || is_stalled() || !sim_.fault(run_->pause_chance / (1 + run_->idle_rounds))) {
    return;
  }
  sim_.counts.add(Seen::run_pauses);
  if (chance(700'000)) {
    pause_for_a_while();
    return;
  }
  note("has its main thread paused");
  is_thread_paused_ = run_->history.was_paused = true;
  sim_.repair_later(up_to(2 * ladder().gone_by), [this] {
    note("has its main thread continued");
    is_thread_paused_ = false;
    rearm();
  });
}

void RunUser::pause_for_a_while() {
  if (!sim_.healed) {
    pause(true);
    sim_.repair_later(up_to(3 * ladder().gone_by), [this] { resume(); });
  }
}

}  // namespace dexlock::sim
