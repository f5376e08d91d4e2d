#include "cli/run/rules/guardian_machine.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "cli/run/rules/stop_deadline.hpp"

namespace dexlock {
namespace {

// Processes that are being stopped are polled. If the search for them is slow, the guardian rests
// for nine tenths of the time.
constexpr std::chrono::milliseconds kShortestRest{20};
constexpr std::chrono::milliseconds kLongestRest{200};
constexpr int kRestFactor = 9;

// After a failure, a logger such as tee needs a moment to write the program's last lines, and a
// daemon that is starting needs one to create its session.
constexpr std::chrono::seconds kWorkersSettle{1};

constexpr std::chrono::milliseconds kLastFeedMargin{20};
constexpr int kFeedsPerInterval = 6;

constexpr std::chrono::milliseconds kLeaseReadingTime{1};
constexpr int kLeaseReadingsMax = 8;

}  // namespace

GuardianMachine::GuardianMachine(const GuardianSettings& settings)
    : settings_(settings), ladder_(stop_ladder(settings.terms)) {}

GuardianStep GuardianMachine::next() {
  while (steps_taken_ == steps_.size()) {
    steps_.clear();
    steps_taken_ = 0;
    (this->*phase_)();
  }
  return steps_[steps_taken_++];
}

void GuardianMachine::on_release_request(const std::string& who, bool replaces) {
  if (replaces && settings_.is_replaceable && !is_replaced_) {
    is_replaced_ = true;
    result_.replaced_by = who;
  }
  has_new_request_ = true;
}

void GuardianMachine::on_clock(Instant present) {
  previous_reading_ = std::exchange(now_, present);
  woke_at_ = woke_at_.value_or(present.boot);
  if (is_started_ && !started_at_) {
    started_at_ = present.boot;
  }
}

void GuardianMachine::on_lease(bool holds, Nanoseconds age) {
  holds_ = holds;
  reported_age_ = age;
  result_.was_revoked = result_.was_revoked || (!holds && age < settings_.terms.lease);
}

void GuardianMachine::on_signal(int signal) {
  // A job may survive SIGHUP and finish, so SIGHUP must not hide an earlier signal.
  if (ends_the_wait(signal) && (!result_.received_signal || signal != kSighup)) {
    result_.received_signal = signal;
  }
  signals_to_forward_.push_back(signal);
}

void GuardianMachine::on_start_refused() {
  result_.fate = ProgramResult::Fate::too_late;
  phase_ = &GuardianMachine::stay_finished;
}

void GuardianMachine::on_start_failed(Termination status) {
  result_ = {.fate = ProgramResult::Fate::start_failed, .status = status};
  phase_ = &GuardianMachine::stay_finished;
}

// Every reason to stop the program is read before the program's state, so a program that is still
// running has really outlasted that reason.
void GuardianMachine::begin_round() {
  ended_before_round_ = program_.has_ended;
  has_survivors_.reset();
  if (awaits_survivors()) {
    add(Kind::read_clock);  // The search counts as busy time.
    add(search_step());
  }
  add(Kind::read_requests);
  read_lease();
}

void GuardianMachine::read_lease() {
  add(Kind::read_clock);
  add(Kind::read_lease);
  add(Kind::read_clock);
  phase_ = &GuardianMachine::date_lease;
}

// The lease had its reported age at some time between the two clock readings. The earlier one is
// always safe to use, but after a pause it would make a valid lease appear to have expired.
void GuardianMachine::date_lease() {
  if (!is_lost_) {
    const bool was_paused = elapsed_for_holder(previous_reading_, now_) > kLeaseReadingTime;
    if (was_paused && ++lease_readings_ < kLeaseReadingsMax) {
      read_lease();
      return;
    }
    lease_readings_ = 0;
    lease_start_ = instant_after(previous_reading_, -reported_age_);
  }
  if (!is_started_) {
    start();
    return;
  }
  // Signals come last, because a signal to the whole service may be why the program has exited.
  add(Kind::read_program);
  add(Kind::read_signals);
  phase_ = &GuardianMachine::decide;
}

void GuardianMachine::start() {
  if (!lease_permits_work() || (watchdog_interval_ && !may_feed_watchdog())) {
    on_start_refused();
  } else if (settings_.has_watchdog && !watchdog_interval_) {
    add(Kind::arm_watchdog);
    phase_ = &GuardianMachine::read_lease;
  } else {
    is_started_ = true;
    add(Kind::start);
    phase_ = &GuardianMachine::begin_round;
  }
}

void GuardianMachine::decide() {
  // The verdict needs a reading of the lease that is more recent than the program's exit.
  if (program_.has_ended && (!ended_before_round_ || (awaits_survivors() && !has_survivors_))) {
    begin_round();
    return;
  }
  if (program_.has_ended && !(awaits_survivors() && has_survivors_ == true)) {
    finish();
    return;
  }
  enforce_lease();
  if (!is_lost_ && may_feed_watchdog()) {
    add(Kind::feed_watchdog);
  }
  add(Kind::publish_deadlines);
  if (has_waited_) {
    add(Kind::continue_sentinel);
  }
  if (std::exchange(is_suspended_, false) && !is_lost_ && !program_.has_ended) {
    add(Kind::give_terminal);
    add(Kind::continue_all);
  }
  forward_signals();
  warn_if_degraded();
  enforce_time_limit();
  stop_workers();
  add(Kind::reap_hooks);
  if (program_.has_ended) {
    add(search_step());
  }
  add(Kind::read_clock);
  phase_ = &GuardianMachine::end_round;
}

void GuardianMachine::enforce_lease() {
  const bool is_new_loss =
      !is_lost_ && !lease_permits_work() && (!program_.has_ended || awaits_survivors());
  is_lost_ = is_lost_ || is_new_loss;
  // A suspended program must not wake up for the stop signal when its time is already over.
  const bool must_kill = lease_age() >= ladder_.kill_at || settings_.stop_signal == kSigkill;
  if ((is_lost_ && must_kill) || program_.sentinel_died) {
    add(Kind::signal_all, kSigkill);
  } else if (is_new_loss) {
    add(Kind::signal_all, settings_.stop_signal);
  }
  if (is_new_loss) {
    add(Kind::report_loss);
  }
}

void GuardianMachine::forward_signals() {
  for (const int signal : std::exchange(signals_to_forward_, {})) {
    if (!program_.has_ended) {
      add(settings_.signals_command_alone ? Kind::signal_command : Kind::signal_all, signal);
    }
  }
}

void GuardianMachine::warn_if_degraded() {
  const bool was_degraded = is_degraded_;
  is_degraded_ = !is_lost_ && lease_age() >= ladder_.degraded_at;
  if (is_degraded_ && !was_degraded && settings_.has_degraded_hook) {
    add(Kind::start_degraded_hook);
  }
}

// A program that is replaced has as long to stop as one that has reached its time limit.
void GuardianMachine::enforce_time_limit() {
  std::optional<Nanoseconds>& limit = settings_.time_limit;
  if (is_replaced_) {
    limit = std::min(limit.value_or(running_time()), running_time());
  }
  if (!limit || running_time() < *limit || is_lost_ || (program_.has_ended && !is_over_limit_)) {
    return;
  }
  if (running_time() >= *limit + (ladder_.kill_at - ladder_.signal_at)) {
    add(Kind::signal_all, kSigkill);
  } else if (settings_.signals_command_alone && !program_.has_ended) {
    if (!is_over_limit_) {
      add(Kind::signal_command, settings_.stop_signal);
    }
  } else if (!std::exchange(has_signaled_all_, true)) {
    // With --signals-to command, this reaches the processes that the command has left behind.
    add(Kind::signal_all, settings_.stop_signal);
  }
  is_over_limit_ = true;
}

// The workers of a failed program have as long to stop as a program at its time limit.
void GuardianMachine::stop_workers() {
  if (!program_.has_ended || is_stopping() || now_.boot < program_.ended_at.boot + kWorkersSettle) {
    return;
  }
  if (!signaled_workers_at_) {
    signaled_workers_at_ = now_.boot;
    add(Kind::report_workers);
    add(Kind::signal_workers, settings_.stop_signal);
  } else if (now_.boot >= *signaled_workers_at_ + (ladder_.kill_at - ladder_.signal_at)) {
    add(Kind::signal_workers, kSigkill);
  }
}

void GuardianMachine::end_round() {
  phase_ = &GuardianMachine::begin_round;
  if (has_survivors_ == false) {
    if (is_lost_) {
      finish();  // In the other cases, the next round reads the lease once more.
    }
    return;
  }
  if (has_new_request_ && settings_.has_wanted_hook && !wanted_hook_runs_ && !is_lost_) {
    has_new_request_ = false;
    wanted_hook_runs_ = true;
    add(Kind::start_wanted_hook);
  }
  if (program_.was_suspended) {
    // `run` stops together with its program, so that the shell sees one stopped job.
    is_suspended_ = !is_stopping();
    add(is_suspended_ ? Kind::suspend_self : Kind::continue_all);
  }
  if (!is_suspended_) {
    steps_.push_back({.kind = Kind::wait, .until = now_.boot + time_to_wait()});
  }
  has_waited_ = true;
  woke_at_.reset();
}

Nanoseconds GuardianMachine::time_to_wait() const {
  const Nanoseconds next = sleep_before_deadline(
      instant_after(lease_start_, is_lost_ ? ladder_.kill_at : ladder_.signal_at), now_);
  // A renewal does not wake the guardian, but it has to be passed on to the sentinel.
  Nanoseconds span = std::clamp(next, Nanoseconds(1), renewal_period(settings_.terms));
  if (watchdog_interval_) {
    // The last feeding is as late as possible, so that SIGKILL gets its chance before the reset.
    const Nanoseconds last = ladder_.gone_by - *watchdog_interval_ - lease_age() - kLastFeedMargin;
    // Some devices may reset the machine after a third of the longest time that they can take.
    span = std::min(span, *watchdog_interval_ / kFeedsPerInterval);
    span = last.count() > 0 ? std::min(span, last) : span;
  }
  const bool polls = is_stopping() || program_.has_ended;
  if (settings_.time_limit && !polls) {
    span = std::clamp(*settings_.time_limit - running_time(), Nanoseconds(1), span);
  }
  if (!polls) {
    return span;
  }
  // A long rest after SIGKILL would make a program that stopped in time appear to be late.
  const bool is_decisive = is_lost_ && next.count() <= 0 && lease_age() < ladder_.gone_by;
  const Nanoseconds busy = now_.boot - woke_at_.value_or(now_.boot);
  const Nanoseconds rest = std::clamp<Nanoseconds>(kRestFactor * busy, kShortestRest,
                                                   is_decisive ? kShortestRest : kLongestRest);
  return next.count() > 0 ? std::min(span, rest) : rest;
}

void GuardianMachine::finish() {
  using Fate = ProgramResult::Fate;
  // A program that had to be stopped has ended only when its last process is gone. The sentinel
  // reports that moment if it killed the program itself.
  const bool had_to_stop = is_stopping() || (exited_after_lease() && program_.left_processes);
  const bool is_end_known = program_.was_overdue || !had_to_stop;
  const Nanoseconds age = is_end_known ? lease_age_at_exit() : lease_age();
  result_.status = program_.status;
  if (is_lost_ || program_.was_overdue || age >= settings_.terms.lease) {
    result_.fate = age > ladder_.gone_by ? Fate::lost_late : Fate::lost;
    if (!is_lost_) {
      add(program_.was_overdue ? Kind::report_overdue : Kind::report_late_exit);
    }
  } else {
    if (is_over_limit_) {
      result_.fate = is_replaced_ ? Fate::replaced : Fate::ran_too_long;
    }
    if (program_.sentinel_died) {
      add(Kind::report_dead_sentinel);
    }
  }
  phase_ = &GuardianMachine::stay_finished;
}

void GuardianMachine::stay_finished() { add(Kind::finish); }

Instant GuardianMachine::kill_deadline() const {
  return instant_after(lease_start_, ladder_.kill_at);
}

Nanoseconds GuardianMachine::work_deadline() const {
  return is_lost_ ? Nanoseconds(0) : lease_start_.boot + ladder_.signal_at;
}

Nanoseconds GuardianMachine::lease_age_at_exit() const {
  return lease_age() - elapsed_for_holder(program_.ended_at, now_);
}

Nanoseconds GuardianMachine::running_time() const {
  return now_.boot - started_at_.value_or(now_.boot);
}

bool GuardianMachine::lease_permits_work() const {
  return holds_ && lease_age() < ladder_.signal_at;
}

bool GuardianMachine::may_feed_watchdog() const {
  return watchdog_interval_ && lease_age() + *watchdog_interval_ <= ladder_.gone_by;
}

bool GuardianMachine::is_stopping() const {
  return is_lost_ || is_over_limit_ || program_.sentinel_died;
}

// This happens only while `run` is paused.
bool GuardianMachine::exited_after_lease() const {
  return program_.has_ended && !program_.was_overdue &&
         lease_age_at_exit() >= settings_.terms.lease;
}

bool GuardianMachine::has_failed() const {
  return !program_.was_overdue && (program_.status != Termination{} || result_.was_interrupted());
}

// A program that succeeds under the lock may leave any process behind.
bool GuardianMachine::awaits_survivors() const {
  return program_.has_ended && (is_stopping() || exited_after_lease() || has_failed());
}

// A program that fails by itself under the lock may leave daemons behind.
GuardianStep::Kind GuardianMachine::search_step() const {
  return is_stopping() || exited_after_lease() ? Kind::read_survivors : Kind::read_workers;
}

}  // namespace dexlock
