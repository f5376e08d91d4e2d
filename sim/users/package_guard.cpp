// The driver of a simulated host's GuardMachine, and the checker "guard".
#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "sim/users/package_host.hpp"

namespace dexlock::sim {

void PackageHost::start_guard() {
  note("starts a guard");
  if (!process_) {
    adopt(host_.spawn());
  }
  guard_.emplace(Guard{.machine = GuardMachine({}, {}, host_.now().boot)});
  has_guard_trace_ = true;
}

GuardReading PackageHost::take_reading() const {
  return {.now = host_.now().boot,
          .lease_age = lease_ ? lease_->elapsed() : Nanoseconds(0),
          .is_lease_valid = lease_ && lease_->holds(),
          .is_supervisor_connected = is_connected_};
}

std::optional<Nanoseconds> PackageHost::guard_wake_time() const {
  if (!guard_) {
    return std::nullopt;
  }
  const bool has_message = is_connected_ && !supervisor_->outbox.empty();
  if (!guard_->callbacks.empty() || (has_message && supervisor_->paused_until <= sim_.now())) {
    return sim_.now();
  }
  return std::min(host_.clock().when_boot_shows(guard_->wake_at, sim_.now()),
                  processes_->command_end_time().value_or(Nanoseconds::max()));
}

// This is one iteration of the real guard's loop.
void PackageHost::run_guard() {
  sim_.counts.add(Seen::guard_wakeups);
  GuardMachine& machine = guard_->machine;
  for (const auto& callback : std::exchange(guard_->callbacks, {})) {
    callback();
    perform_actions();
  }
  if (is_connected_ && supervisor_->paused_until <= sim_.now()) {
    for (const Words& words : std::exchange(supervisor_->outbox, {})) {
      deliver(words);
    }
  }
  if (const auto end = processes_->take_end()) {
    update_work();
    machine.on_command_ended(*end, host_.now().boot);
  }
  machine.advance(take_reading());
  perform_actions();
  guard_->wake_at = machine.wake_time(take_reading());
  check_unattended();
  if (machine.may_exit()) {
    note("has no guard, because it has exited");
    has_guard_trace_ = machine.has_stop_failed();
    processes_->abort_command();
    guard_.reset();
    disconnect();
  }
}

void PackageHost::deliver(const Words& words) {
  attended_at_ = sim_.now();
  guard_->machine.on_message(words, take_reading());
  perform_actions();
}

void PackageHost::disconnect() {
  if (std::exchange(is_connected_, false)) {
    attended_at_ = sim_.now();
  }
}

// --- The lease

void PackageHost::on_granted() {
  guard_->is_acquiring = false;
  guard_->callbacks.emplace_back(
      [this] { guard_->machine.on_acquired(lease_->token(), take_reading()); });
}

void PackageHost::on_refused(const Error& error) {
  guard_->is_acquiring = false;
  guard_->callbacks.emplace_back([this, error] { guard_->machine.on_refused(error); });
}

void PackageHost::on_released() {
  if (guard_->is_acquiring) {
    on_refused({Errc::held_by_other, "the request was withdrawn"});
  } else {
    guard_->callbacks.emplace_back([this] { guard_->machine.on_released(take_reading()); });
  }
}

void PackageHost::on_lost(const std::string&) {
  if (guard_ && guard_->machine.watches_lease()) {
    guard_->wake_at = host_.now().boot;
  }
}

void PackageHost::on_process_lost() {
  if (guard_) {
    impaired_at_ = host_.now().boot;
    processes_->abort_command();
    guard_.reset();
    disconnect();
  }
}

// --- The actions

void PackageHost::perform_actions() {
  while (const auto action = guard_->machine.next(take_reading())) {
    std::visit([this](const auto& one) { this->perform(one); }, *action);
  }
}

void PackageHost::perform(const GuardAction::Acquire&) {
  guard_->is_acquiring = true;
  request({.names = names_});
}

void PackageHost::perform(GuardAction::CancelAcquire) {
  if (guard_->is_acquiring) {
    release();
  }
}

void PackageHost::perform(GuardAction::Release) {
  if (processes_->is_running()) {
    report_fault("releases the lock while the package is running");
  }
  release();
}

// The destructor of a lease would block here, so it runs on the event loop.
void PackageHost::perform(GuardAction::DropLease) {
  process_->post([lease = std::exchange(lease_, nullptr)]() mutable { lease.reset(); });
}

void PackageHost::perform(GuardAction::ReportLoss) {
  note("stops the package, because its lease is ending");
  perform(GuardAction::Send{{"lost", "the lease is ending"}});
}

// The watchdog never resets the host. The checker only verifies that it would do so in time.
void PackageHost::perform(const GuardAction::OpenWatchdog& action) {
  guard_->watchdog_time = action.ladder.gone_by - action.ladder.degraded_at;
  guard_->machine.on_watchdog_opened(guard_->watchdog_time, take_reading());
}

void PackageHost::perform(GuardAction::FeedWatchdog) {
  if (!lease_ || lease_->elapsed() + guard_->watchdog_time > ladder().gone_by) {
    report_fault("feeds the watchdog so late that it would expire after the stop timeout");
  }
}

void PackageHost::perform(GuardAction::DisarmWatchdog) {
  if (processes_->is_running()) {
    report_fault("disarms the watchdog while the package is running");
  }
}

void PackageHost::perform(const ProcessAction::Any& action) {
  if (const auto swept = processes_->perform(action)) {
    guard_->machine.on_swept(*swept, host_.now().boot);
  }
  const auto* run = std::get_if<ProcessAction::Run>(&action);
  if (run != nullptr) {
    note("runs " + run->step.label);
  }
  if (run != nullptr && run->step.words[1] == "start" && processes_->is_running()) {
    if (lease_ && lease_->holds()) {
      sim_.counts.add(Seen::packages_started);
      track_lease();
      begin_work(lease_->tokens());
    } else {
      report_fault("starts the package without the lock");
    }
  }
  update_work();
}

void PackageHost::perform(const GuardAction::Send& action) {
  if (is_connected_) {
    supervisor_->inbox.push_back(action.words);
  }
}

void PackageHost::perform(GuardAction::Disconnect) {
  report_fault("rejects a message of its supervisor");
  disconnect();
}

// --- The checker

void PackageHost::update_work() {
  if (!processes_->is_running()) {
    end_work();
  }
}

// A guard that was paused or killed since the last renewal cannot keep the deadline. That is the
// task of the supervisor or a watchdog, so the simulation assumes that the package is gone in time.
void PackageHost::guard() {
  track_lease();
  if (is_stalled() || known_stalls_ != stalls_) {
    known_stalls_ = is_stalled() ? known_stalls_ : stalls_;
    impaired_at_ = host_.now().boot;
    attended_at_ = sim_.now();
  }
  update_work();
  if (!work_.on || work_.frozen || elapsed_for_holder(work_.start, host_.now()) < work_.limit) {
    return;
  }
  if (impaired_at_ < work_.start.boot) {
    report_fault("still runs the package after the stop timeout");
  }
  processes_->remove_all();
  end_work();
}

std::optional<Nanoseconds> PackageHost::guard_timer() const {
  const auto deadline = User::guard_timer();
  return deadline ? std::min(*deadline, processes_->death_time().value_or(*deadline)) : deadline;
}

// The guard may wait for a silent supervisor, then for one timeout, and then stop the package.
void PackageHost::check_unattended() {
  const Nanoseconds silence =
      is_connected_ ? GuardMachine::kSupervisorSilenceLimit : std::chrono::seconds(0);
  const Nanoseconds limit =
      silence + 2 * GuardMachine::kLongestSleep + terms_.lease + ladder().gone_by;
  // A slewed clock can be a tenth too slow.
  if (work_.on && lease_ && sim_.now() - attended_at_ > limit + limit / 8) {
    report_fault("keeps the package running without a supervisor");
  }
}

// Injected bugs are aimed at the other checkers, which have to find them without this one.
void PackageHost::report_fault(const std::string& text) {
  if (sim_.plant == Plant::none && sim_.scenario.clocks != ClockFaults::unbounded) {
    sim_.findings.add(sim_.now(), "guard", "the guard of " + name_ + ' ' + text);
  }
}

}  // namespace dexlock::sim
