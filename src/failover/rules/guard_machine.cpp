#include "failover/rules/guard_machine.hpp"

#include <algorithm>

#include "base/fields.hpp"

namespace dexlock {
namespace {

// The computed start of a lease varies slightly between readings. A larger step is a renewal.
constexpr std::chrono::milliseconds kSmallestRenewalStep{5};
constexpr std::uint64_t kTimeoutMillisecondsMax = (1ULL << 31U) - 1;

Nanoseconds lease_start_of(const GuardReading& reading) { return reading.now - reading.lease_age; }

StopLadder ladder_for(const GuardSettings& settings) {
  return stop_ladder({.lease = settings.timeout, .stop = settings.stop_timeout});
}

}  // namespace

GuardMachine::GuardMachine(GuardIdentity identity, GuardSettings settings, Nanoseconds now)
    : identity_(std::move(identity)), settings_(std::move(settings)), last_contact_(now) {}

void GuardMachine::advance(const GuardReading& reading) {
  check_lease(reading);
  check_supervisor(reading);
  if (!emergency_) {
    continue_sequence(reading);
    if (kill_request_) {
      actions_.emplace_back(ProcessAction::Sweep{stopped_units_});
    }
  } else if (stop_cause_ != StopCause::lease_lost) {
    feed_watchdog(reading);
  }
}

std::optional<GuardAction::Any> GuardMachine::next(const GuardReading& reading) {
  if (actions_.empty() && emergency_) {
    if (has_lease_) {  // The age of the lease also counts on the raw clock.
      emergency_->correct_kill_time(lease_start_of(reading) + ladder_.kill_at);
    }
    if (auto action = emergency_->next(reading.now)) {
      return std::move(*action);
    }
    if (emergency_->is_over()) {
      end_emergency_stop(reading);
    }
  }
  if (actions_.empty()) {
    return std::nullopt;
  }
  GuardAction::Any action = std::move(actions_.front());
  actions_.pop_front();
  return action;
}

Nanoseconds GuardMachine::wake_time(const GuardReading& reading) const {
  Nanoseconds time = reading.now + kLongestSleep;
  if (emergency_) {
    return std::min(time, emergency_->wake_time().value_or(time));
  }
  if (kill_request_) {
    time = reading.now + kSweepInterval;
  }
  if (has_lease_ && !has_stop_failed_) {
    time = std::min({time, lease_start_of(reading) + ladder_.signal_at,
                     reading.now + renewal_period({.lease = settings_.timeout})});
  }
  return time;
}

// --- The supervisor

void GuardMachine::on_supervisor_connected(Nanoseconds now) {
  awaits_first_supervisor_ = false;
  last_contact_ = now;
}

void GuardMachine::on_message(const Words& words, const GuardReading& reading) {
  last_contact_ = reading.now;
  if (!handle(words, reading)) {
    log("internal error: the guard received an unknown message from the supervisor: " +
        words.front());
    actions_.emplace_back(GuardAction::Disconnect{});
  }
}

bool GuardMachine::handle(const Words& words, const GuardReading& reading) {
  const std::string& verb = words.front();
  if (verb == "hello" && words.size() == 2) {
    answer_hello(reading);
  } else if (verb == "lease") {
    return configure(words);
  } else if (verb == "will") {
    const auto will = read_will(words);
    will_ = will.value_or(will_);
    return will.has_value();
  } else if (verb == "seek") {
    if (!emergency_) {
      has_stop_failed_ = false;
      acquire(reading);
    }
  } else if (verb == "withdraw") {
    acquires_after_release_ = false;
    cancel_acquire();
  } else if (verb == "release") {
    release_on_request();
  } else if (verb == "run") {
    return begin_sequence(words);
  } else if (verb == "abort") {
    abort_sequence();
  } else if (verb == "kill" && words.size() == 2) {
    kill_request_ = KillRequest{words[1], reading.now + kSweepLimit};
  } else if (verb == "end") {
    may_exit_ = !has_lease_ && !is_acquiring_ && !emergency_;
  } else {
    return verb == "alive";
  }
  return true;
}

void GuardMachine::answer_hello(const GuardReading& reading) {
  // A new supervisor must not mistake a package that could not be stopped for a healthy one.
  if (has_stop_failed_ && !emergency_) {
    begin_emergency_stop(StopCause::earlier_failure, reading);
  }
  send_with_lease({"hello", std::string(kTalkVersion), identity_.mark, identity_.control_group,
                   emergency_ ? "1" : "0", identity_.pid},
                  reading);
  reported_lease_start_ = {};
}

bool GuardMachine::configure(const Words& words) {
  if (words.size() != 6) {
    return false;
  }
  const auto timeout = parse_number(words[1], kTimeoutMillisecondsMax);
  const auto stop_timeout = parse_number(words[2], kTimeoutMillisecondsMax);
  if (!timeout || !stop_timeout) {
    return false;
  }
  settings_ = {.timeout = std::chrono::milliseconds(*timeout),
               .stop_timeout = std::chrono::milliseconds(*stop_timeout),
               .lock = words[3],
               .description = words[4],
               .watchdog = words[5]};
  if (!has_lease_ && !is_acquiring_) {
    ladder_ = ladder_for(settings_);
  }
  return true;
}

// The guard keeps the package for one timeout, so that a supervisor can be replaced.
void GuardMachine::check_supervisor(const GuardReading& reading) {
  if ((reading.is_supervisor_connected || awaits_first_supervisor_) &&
      reading.now - last_contact_ < kSupervisorSilenceLimit) {
    alone_since_.reset();
    return;
  }
  if (emergency_) {
    return;
  }
  alone_since_ = alone_since_.value_or(reading.now);
  if (!reading.is_supervisor_connected) {
    abort_sequence();
  }
  cancel_acquire();
  if (!has_lease_ && !has_stop_failed_) {
    may_exit_ = !is_acquiring_ && !releasing_;
  } else if (reading.now - *alone_since_ >= settings_.timeout) {
    log("the supervisor of " + settings_.lock + " has exited; stopping the package");
    // A supervisor that was only hung must not assume that it still has the lock.
    send({"lost", "its supervisor did not respond for too long"});
    begin_emergency_stop(StopCause::no_supervisor, reading);
  }
}

// A supervisor needs these four words to stop the package in time if the guard fails.
void GuardMachine::send_with_lease(Words words, const GuardReading& reading) {
  words.insert(words.end(), {std::to_string(has_lease_ ? token_ : 0),
                             std::to_string(has_lease_ ? lease_start_of(reading).count() : 0),
                             std::to_string(ladder_.signal_at.count()),
                             std::to_string(ladder_.kill_at.count())});
  send(std::move(words));
}

// --- The lease

void GuardMachine::acquire(const GuardReading& reading) {
  if (is_acquiring_) {
    return;
  }
  acquires_after_release_ = releasing_.has_value();
  if (holds(reading)) {
    send_with_lease({"granted"}, reading);
  }
  // If the lease is lost, check_lease() has to stop the package first.
  if (releasing_ || has_lease_) {
    return;
  }
  is_acquiring_ = true;
  is_acquire_canceled_ = false;
  ladder_ = ladder_for(settings_);
  actions_.emplace_back(GuardAction::Acquire{settings_});
}

void GuardMachine::cancel_acquire() {
  if (is_acquiring_ && !std::exchange(is_acquire_canceled_, true)) {
    actions_.emplace_back(GuardAction::CancelAcquire{});
  }
}

void GuardMachine::on_waiting(const std::string& why) {
  if (is_acquiring_ && std::exchange(reported_wait_, why) != why) {
    send({"waiting", why});
  }
}

void GuardMachine::on_refused(const Error& error) {
  is_acquiring_ = false;
  reported_wait_.clear();
  send({"refused", std::to_string(static_cast<int>(error.code)), error.text});
}

void GuardMachine::on_acquired(std::uint64_t token, const GuardReading& reading) {
  is_acquiring_ = false;
  reported_wait_.clear();
  has_lease_ = true;
  token_ = token;
  if (settings_.watchdog.empty()) {
    send_with_lease({"granted"}, reading);
  } else {
    actions_.emplace_back(GuardAction::OpenWatchdog{settings_.watchdog, ladder_});
  }
}

void GuardMachine::on_watchdog_opened(const Result<Nanoseconds>& result,
                                      const GuardReading& reading) {
  if (!result) {
    release(ReleaseCause::requested);
    on_refused(result.error());
    return;
  }
  watchdog_time_ = *result;
  send_with_lease({"granted"}, reading);
}

void GuardMachine::check_lease(const GuardReading& reading) {
  if (!watches_lease()) {
    return;
  }
  if (has_stop_failed_) {
    if (!reading.is_lease_valid) {
      drop_lease();
    }
    return;
  }
  if (!reading.is_lease_valid || reading.lease_age >= ladder_.signal_at) {
    begin_emergency_stop(StopCause::lease_lost, reading);
    return;
  }
  feed_watchdog(reading);
  if (lease_start_of(reading) - reported_lease_start_ > kSmallestRenewalStep) {
    reported_lease_start_ = lease_start_of(reading);
    send({"term", std::to_string(reported_lease_start_.count())});
  }
}

void GuardMachine::release_on_request() {
  if (emergency_) {
    return;
  }
  has_stop_failed_ = false;
  if (has_lease_) {
    abort_sequence();
    release(ReleaseCause::requested);
  } else {
    disarm_watchdog();  // The lease was lost while the package could not be stopped.
  }
}

void GuardMachine::release(ReleaseCause cause) {
  disarm_watchdog();
  has_lease_ = false;
  releasing_ = cause;
  actions_.emplace_back(GuardAction::Release{});
}

void GuardMachine::on_released(const GuardReading& reading) {
  if (std::exchange(releasing_, std::nullopt) == ReleaseCause::requested) {
    send({"released"});
  }
  if (std::exchange(acquires_after_release_, false)) {
    acquire(reading);
  }
}

void GuardMachine::drop_lease() {
  if (std::exchange(has_lease_, false)) {
    actions_.emplace_back(GuardAction::DropLease{});
  }
}

// The watchdog is fed only if it would still reset the host before another one may start.
void GuardMachine::feed_watchdog(const GuardReading& reading) {
  if (watchdog_time_ && holds(reading) && reading.lease_age + *watchdog_time_ <= ladder_.gone_by) {
    actions_.emplace_back(GuardAction::FeedWatchdog{});
  }
}

void GuardMachine::disarm_watchdog() {
  if (std::exchange(watchdog_time_, std::nullopt)) {
    actions_.emplace_back(GuardAction::DisarmWatchdog{});
  }
}

// --- The supervisor's commands

bool GuardMachine::begin_sequence(const Words& words) {
  if (words.size() < 4) {
    return false;
  }
  const std::string& mode = words[2];
  Sequence sequence{.id = words[1],
                    .continues_after_failure = mode == "look",
                    .needs_lease = mode == "start",
                    .steps = {},
                    .environment = lock_environment(settings_.lock, token_),
                    .reply = {"ran", words[1]}};
  std::size_t at = 3;
  PackageStep step;
  while (take_step(words, at, step)) {
    sequence.steps.push_back(step);
  }
  if (at != words.size() || sequence.steps.empty()) {
    return false;
  }
  if (mode == "stop") {
    stopped_units_.merge(units_in(sequence.steps));
  }
  abort_sequence();
  sequence_ = std::move(sequence);
  return true;
}

void GuardMachine::continue_sequence(const GuardReading& reading) {
  if (!sequence_ || sequence_->is_running) {
    return;
  }
  Sequence& sequence = *sequence_;
  if (const auto end = std::exchange(sequence.end, std::nullopt)) {
    sequence.reply.insert(sequence.reply.end(),
                          {end->timed_out ? "1" : "0", std::to_string(end->status), end->output});
    if (++sequence.current == sequence.steps.size() ||
        (end->status != 0 && !sequence.continues_after_failure)) {
      send(std::move(sequence.reply));
      sequence_.reset();
      return;
    }
  }
  if (sequence.needs_lease && (!holds(reading) || has_stop_failed_)) {
    send({"ran", sequence.id, "0", "1", "the lock is no longer held"});
    sequence_.reset();
    return;
  }
  ProcessAction::Run run{.step = sequence.steps[sequence.current],
                         .environment = sequence.environment,
                         .logs_later_output = true};
  if (sequence.needs_lease) {
    run.not_after = lease_start_of(reading) + ladder_.signal_at;
  }
  sequence.is_running = true;
  actions_.emplace_back(std::move(run));
}

void GuardMachine::abort_sequence() {
  if (sequence_ && sequence_->is_running) {
    actions_.emplace_back(GuardAction::AbortCommand{});
  }
  sequence_.reset();
}

void GuardMachine::on_command_ended(const StepEnd& end, Nanoseconds now) {
  if (emergency_) {
    emergency_->on_command_ended(end, now);
  } else if (sequence_) {
    sequence_->is_running = false;
    sequence_->end = end;
  }
}

void GuardMachine::on_swept(const SweepResult& result, Nanoseconds now) {
  if (emergency_) {
    emergency_->on_swept(result, now);
    return;
  }
  if (result) {
    stopped_units_.clear();
  }
  if (kill_request_ && (result || now >= kill_request_->until)) {
    send({"ran", kill_request_->id, "0", result ? "0" : "1", result ? "" : result.error()});
    kill_request_.reset();
  }
}

// --- The emergency stop

void GuardMachine::begin_emergency_stop(StopCause cause, const GuardReading& reading) {
  abort_sequence();
  kill_request_.reset();
  stop_cause_ = cause;
  const Nanoseconds kill_at =
      has_lease_ ? lease_start_of(reading) + ladder_.kill_at : reading.now + settings_.stop_timeout;
  emergency_.emplace(will_, lock_environment(settings_.lock, token_), kill_at);
  if (cause == StopCause::lease_lost) {
    actions_.emplace_back(GuardAction::ReportLoss{});
  }
}

void GuardMachine::end_emergency_stop(const GuardReading& reading) {
  const std::string error = emergency_->error();
  emergency_.reset();
  alone_since_.reset();
  has_stop_failed_ = !error.empty();
  if (has_stop_failed_) {
    log("package " + settings_.lock + " could not be stopped: " + error);
  } else {
    disarm_watchdog();
  }
  // While the package may still be running, the guard keeps the lease for as long as it can.
  if (!holds(reading)) {
    drop_lease();
  } else if (!has_stop_failed_) {
    release(ReleaseCause::emergency_stop);
  }
  send({"will", has_stop_failed_ ? "0" : "1", error});
}

}  // namespace dexlock
