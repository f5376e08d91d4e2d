#include "sim/users/command_processes.hpp"

#include <algorithm>
#include <utility>

#include "cli/run/rules/stop_deadline.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

CommandProcesses::CommandProcesses(Host& host, const Instant& lease_start, Nanoseconds limit)
    : host_(host), sim_(host.sim()), lease_start_(lease_start), limit_(limit) {}

bool CommandProcesses::start(Instant deadline, std::optional<Nanoseconds> duration, int exit_code) {
  if (time_to_deadline(deadline, host_.now()).count() <= 0) {
    return false;
  }
  if (std::exchange(are_killed_, false)) {
    remove_all();  // The sentinel starts nothing until the processes that it has killed are gone.
  }
  gone_at_.reset();
  report_ = {};
  set_deadline(deadline);
  while (sim_.fault(400'000)) {
    processes_.push_back({.is_daemon = happens(sim_.random, 500'000)});
  }
  processes_.push_back({.is_main = true,
                        .exits_at = duration ? sim_.now() + *duration : Nanoseconds::max(),
                        .status = {.code = exit_code}});
  started_at_ = host_.now().boot;
  history.has_started = true;
  return true;
}

void CommandProcesses::set_deadline(Instant deadline) {
  deadline_ = deadline;
  if (!history.sentinel_died) {
    sentinel_wakes_at_ = host_.now().boot + sleep_before_deadline(deadline, host_.now());
  }
}

void CommandProcesses::send_signal(int signal, bool to_all) {
  continue_all();
  if (signal == kSigkill && to_all) {
    kill_all(sim_.scenario.work_to_the_limit && !sim_.healed);
  } else if (!are_killed_) {
    for (Member& process : processes_) {
      if (to_all || process.is_main) {
        react_to_signal(process, signal);
      }
    }
  }
}

void CommandProcesses::signal_workers(int signal) {
  continue_all();
  for (Member& process : processes_) {
    if (!are_killed_ && !process.is_daemon) {
      react_to_signal(process, signal);
    }
  }
}

// A process ignores the signal, dies of it, or cleans up and exits with 0. One that handles SIGHUP
// only reloads its configuration.
void CommandProcesses::react_to_signal(Member& process, int signal) {
  if (signal != kSigkill && sim_.fault(sim_.scenario.work_to_the_limit ? 1'000'000 : 300'000)) {
    return;
  }
  const bool has_handler = signal != kSigkill && happens(sim_.random, 700'000);
  const Nanoseconds longest = has_handler && sim_.fault(500'000) ? limit_ / 3 : Nanoseconds();
  const Nanoseconds exits_at = sim_.now() + between(sim_.random, {}, longest);
  if (exits_at < process.exits_at && !(has_handler && signal == kSighup)) {
    process = {
        process.is_main, exits_at, {.signal = has_handler ? 0 : signal}, true, process.is_daemon};
  }
}

void CommandProcesses::kill_all(bool as_slowly_as_possible) {
  // With skewed clocks, the checker's estimate of the lease's start can move after the first call.
  remove_by(instant_after(lease_start_, limit_));
  if (std::exchange(are_killed_, true)) {
    return;
  }
  for (Member& process : processes_) {
    process = {process.is_main, Nanoseconds::max(), {.signal = kSigkill}, true, process.is_daemon};
  }
  if (!as_slowly_as_possible) {
    remove_by(instant_after(host_.now(), between(sim_.random, {}, limit_ / 50)));
  }
}

void CommandProcesses::remove_by(Instant time) {
  const Instant planned = gone_at_.value_or(time);
  gone_at_ = {std::min(planned.boot, time.boot), std::min(planned.raw, time.raw)};
}

void CommandProcesses::kill_sentinel() {
  if (is_main_running() && !are_killed_) {
    history.sentinel_died = true;
    sentinel_wakes_at_.reset();
    send_signal(kSigkill, false);
    // Nothing is promised if `run` is then paused too, so the other processes exit by themselves.
    remove_by(instant_after(lease_start_, limit_));
  }
}

void CommandProcesses::complete_by(Nanoseconds time) {
  if (is_main_running() && !are_killed_) {
    processes_.back().exits_at = std::min(processes_.back().exits_at, time);
  }
}

void CommandProcesses::suspend_from_terminal() {
  if (is_main_running() && !are_killed_ && !is_suspended_) {
    is_suspended_ = report_.was_suspended = has_new_report_ = true;
  }
}

ProgramReport CommandProcesses::take_report() {
  const ProgramReport report = report_;
  report_.was_suspended = has_new_report_ = false;
  return report;
}

void CommandProcesses::advance() {
  if (processes_.empty()) {
    return;
  }
  run_sentinel();
  const bool are_gone = gone_at_ && elapsed_for_holder(*gone_at_, host_.now()).count() >= 0;
  const auto exits = [&](const Member& process) {
    return are_gone || (!is_suspended_ && process.exits_at <= sim_.now());
  };
  if (is_main_running() && exits(processes_.back())) {
    note_exit(processes_.back());
  }
  std::erase_if(processes_, exits);
  if (processes_.empty()) {
    history.lease_age_when_gone = elapsed_for_holder(lease_start_, host_.now());
    history.gone_after_deadline = elapsed_for_holder(deadline_, host_.now());
  }
}

void CommandProcesses::run_sentinel() {
  if (!sentinel_wakes_at_ || host_.now().boot < *sentinel_wakes_at_) {
    return;
  }
  if (time_to_deadline(deadline_, host_.now()).count() > 0) {
    set_deadline(deadline_);
    return;
  }
  sentinel_wakes_at_.reset();
  history.was_killed_by_sentinel = is_main_running();
  sim_.counts.add(Seen::work_stopped_by_guard, are_killed_ ? 0 : 1);
  send_signal(kSigkill, true);
}

void CommandProcesses::note_exit(const Member& process) {
  sim_.trace([&] {
    return "a program on " + host_.name() + " exits with " +
           std::to_string(process.status.shell_status());
  });
  history.has_completed = !process.is_cut_short;
  history.status = process.status;
  history.exited_at = sim_.now();
  history.running_time = host_.now().boot - started_at_;
  history.lease_age_at_exit = elapsed_for_holder(lease_start_, host_.now());
  history.left_workers = std::ranges::count(processes_, false, &Member::is_daemon) > 1;
  report_ = {.has_ended = true,
             .status = process.status,
             .ended_at = host_.now(),
             .was_overdue = history.was_killed_by_sentinel,
             .left_processes = processes_.size() > 1,
             .sentinel_died = history.sentinel_died};
  has_new_report_ = true;
}

std::optional<Nanoseconds> CommandProcesses::next_event() const {
  if (processes_.empty()) {
    return std::nullopt;
  }
  Nanoseconds next = is_suspended_ ? Nanoseconds::max()
                                   : std::ranges::min(processes_, {}, &Member::exits_at).exits_at;
  if (sentinel_wakes_at_) {
    next = std::min(next, host_.clock().when_boot_shows(*sentinel_wakes_at_, sim_.now()));
  }
  if (gone_at_) {
    next = std::min(next, host_.clock().when_holder_counts(*gone_at_, {}, sim_.now()));
  }
  return next;
}

bool CommandProcesses::has_workers() const {
  return !std::ranges::all_of(processes_, &Member::is_daemon);
}

bool CommandProcesses::is_main_running() const {
  return !processes_.empty() && processes_.back().is_main;
}

}  // namespace dexlock::sim
