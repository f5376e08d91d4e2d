#include "failover/rules/emergency_stop.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace dexlock {
namespace {

constexpr int kEmergencyRounds = 2;
// systemd gets this long to stop a unit that was killed because no time was left.
constexpr std::chrono::milliseconds kLateUnitStopLimit{500};
// The status checks after a failed stop may take this long together.
constexpr std::chrono::seconds kCheckAfterStopLimit{2};
// A killed unit may still run its cleanup commands, so the next check waits for this long.
constexpr std::chrono::milliseconds kKilledUnitPause{100};

}  // namespace

std::vector<std::string> lock_environment(const std::string& lock, std::uint64_t token) {
  return {"DEXLOCK_NAME=" + lock, "DEXLOCK_TOKEN=" + std::to_string(token)};
}

EmergencyStop::EmergencyStop(Will will, std::vector<std::string> environment, Nanoseconds kill_at)
    : will_(std::move(will)),
      environment_(std::move(environment)),
      planned_kill_at_(kill_at),
      kill_at_(kill_at) {}

std::optional<ProcessAction::Any> EmergencyStop::next(Nanoseconds now) {
  while (actions_.empty() && !awaits_result_ && phase_ != Phase::over && now >= resume_at_) {
    decide(now);
  }
  if (actions_.empty()) {
    return std::nullopt;
  }
  ProcessAction::Any action = std::move(actions_.front());
  actions_.pop_front();
  return action;
}

std::optional<Nanoseconds> EmergencyStop::wake_time() const {
  return awaits_result_ ? std::nullopt : std::optional(resume_at_);
}

void EmergencyStop::decide(Nanoseconds now) {
  switch (phase_) {
    case Phase::stop:
      if (current_ < will_.stop.size()) {
        stop_next_resource(now);
      } else {
        end_round(now);
      }
      break;
    case Phase::check:
      check_resource(now);
      break;
    case Phase::sweep:
      actions_.emplace_back(ProcessAction::Sweep{units_in(will_.stop)});
      awaits_result_ = true;
      break;
    case Phase::fence:
      run(*will_.fence, will_.fence->limit);
      break;
    case Phase::over:
      break;
  }
}

void EmergencyStop::stop_next_resource(Nanoseconds now) {
  const PackageStep& step = will_.stop[current_];
  const Nanoseconds left = kill_at_ - now;
  if (left.count() > 0) {
    run(step, left / static_cast<std::int64_t>(will_.stop.size() - current_));
  } else if (kill_current_unit()) {
    run(step, kLateUnitStopLimit);
  } else if (will_.fence) {
    give_up(error_.empty() ? "there was no time left to stop it" : error_);
  } else {
    // Without a fence command, a late stop is better than none.
    run(step, step.limit);
  }
}

// Only a unit has been killed already. Any other check must not delay the SIGKILL.
void EmergencyStop::check_resource(Nanoseconds now) {
  const PackageStep& stop = will_.stop[current_];
  const bool is_unit = !units_in({stop}).empty();
  run(look_after(stop).step, (is_unit ? phase_until_ : std::min(phase_until_, kill_at_)) - now);
}

void EmergencyStop::end_round(Nanoseconds now) {
  if (!std::exchange(has_round_failed_, false)) {
    error_.clear();
    phase_ = Phase::sweep;
    phase_until_ = now + kSweepLimit;
    return;
  }
  current_ = 0;
  if (++failed_rounds_ == kEmergencyRounds) {
    give_up(error_);
  }
}

void EmergencyStop::on_command_ended(const StepEnd& end, Nanoseconds now) {
  awaits_result_ = false;
  if (phase_ == Phase::stop) {
    on_stop_ended(end, now);
  } else if (phase_ == Phase::check) {
    on_check_ended(end, now);
  } else {
    error_ = end.status == 0 ? "" : error_ + "; the fence command " + trouble_of(end);
    phase_ = Phase::over;
  }
}

void EmergencyStop::on_stop_ended(const StepEnd& end, Nanoseconds now) {
  if (end.status == 0) {
    ++current_;
    return;
  }
  error_ = will_.stop[current_].label + ' ' + trouble_of(end);
  // If SIGKILL has not changed the error, then something other than a process cannot be stopped.
  const bool is_repeated = std::exchange(last_errors_[current_], error_) == error_;
  const bool is_unit = kill_current_unit();
  phase_until_ = now + kCheckAfterStopLimit;
  if (is_unit || (!end.timed_out && !is_repeated && now < kill_at_)) {
    phase_ = Phase::check;
  } else {
    skip_failed_resource();
  }
}

void EmergencyStop::on_check_ended(const StepEnd& end, Nanoseconds now) {
  if (health_after(will_.stop[current_], end) == Health::down) {
    phase_ = Phase::stop;
    ++current_;
  } else if (now < phase_until_ && kill_current_unit()) {
    resume_at_ = now + kKilledUnitPause;
  } else {
    skip_failed_resource();
  }
}

void EmergencyStop::on_swept(const SweepResult& result, Nanoseconds now) {
  awaits_result_ = false;
  if (result) {
    phase_ = Phase::over;
  } else if (now < phase_until_) {
    resume_at_ = now + kSweepInterval;
  } else {
    give_up(result.error());
  }
}

void EmergencyStop::skip_failed_resource() {
  actions_.emplace_back(ProcessAction::Kill{.includes_tree = true, .units = {}});
  has_round_failed_ = true;
  phase_ = Phase::stop;
  ++current_;
}

void EmergencyStop::give_up(const std::string& why) {
  error_ = why;
  actions_.emplace_back(ProcessAction::Kill{.includes_tree = true, .units = units_in(will_.stop)});
  phase_ = will_.fence ? Phase::fence : Phase::over;
}

void EmergencyStop::run(PackageStep step, Nanoseconds limit) {
  step.limit = std::min(step.limit, std::max(limit, Nanoseconds(0)));
  actions_.emplace_back(ProcessAction::Run{.step = std::move(step), .environment = environment_});
  awaits_result_ = true;
}

bool EmergencyStop::kill_current_unit() {
  auto units = units_in({will_.stop[current_]});
  if (units.empty()) {
    return false;
  }
  actions_.emplace_back(ProcessAction::Kill{.includes_tree = false, .units = std::move(units)});
  return true;
}

}  // namespace dexlock
