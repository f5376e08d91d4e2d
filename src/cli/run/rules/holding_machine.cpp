#include "cli/run/rules/holding_machine.hpp"

namespace dexlock {

HoldingMachine::HoldingMachine(const HoldingSettings& settings) : runs_once_(settings.runs_once) {
  // An unknown holder is recorded as fenced too, or it would hide the next holder that crashes.
  if (settings.previous != HoldingSettings::Previous::none) {
    const bool is_known = settings.previous == HoldingSettings::Previous::known;
    steps_ = {is_known ? HoldingStep::run_fence_hook : HoldingStep::report_unknown_previous,
              HoldingStep::record_fence};
  }
  if (settings.has_acquire_hook) {
    steps_.push_back(HoldingStep::run_acquire_hook);
  }
  steps_.push_back(HoldingStep::run_command);
}

HoldingStep HoldingMachine::next() {
  if (steps_.empty()) {
    return HoldingStep::exit;
  }
  current_ = steps_.front();
  steps_.pop_front();
  return current_;
}

void HoldingMachine::on_program_ended(const ProgramResult& result) {
  last_ = result;
  has_started_program_ = result.fate != Fate::start_failed && result.fate != Fate::too_late;
  if (result.fate == Fate::start_failed) {
    give_up(result.status, {});
  } else if (result.fate == Fate::too_late) {
    give_up(Termination::with(ExitStatus::lost), {HoldingStep::report_too_late});
    steps_.push_back(HoldingStep::run_lost_hook);
  } else if (has_lost_lock()) {
    status_ =
        Termination::with(result.fate == Fate::lost ? ExitStatus::lost : ExitStatus::lost_late);
    steps_ = {HoldingStep::run_lost_hook};
    if (current_ == HoldingStep::run_command) {
      steps_.push_front(HoldingStep::dismiss_sentinel);
    }
  } else if (current_ == HoldingStep::run_command) {
    on_command_ended();
  } else {
    on_hook_ended();
  }
}

void HoldingMachine::on_fence_recorded(bool succeeded) {
  if (!succeeded) {
    give_up(Termination::with(ExitStatus::failed), {});
  }
}

void HoldingMachine::on_unnoticed_expiry() {
  if (!has_lost_lock()) {
    steps_.push_back(HoldingStep::run_lost_hook);
  }
  last_.fate = Fate::lost_late;
  status_ = Termination::with(ExitStatus::lost_late);
}

void HoldingMachine::on_hook_ended() {
  // The terminal sends the signal of a key to the hook, and not to `run`.
  const bool is_key = last_.status.signal == kSigint || last_.status.signal == kSigquit;
  const int signal = is_key ? last_.status.signal : last_.received_signal.value_or(0);
  if (last_.fate == Fate::replaced) {
    give_up(Termination::with(ExitStatus::superseded), {HoldingStep::report_replaced});
  } else if (signal != 0) {
    give_up({.signal = signal}, {HoldingStep::report_hook_interrupted});
  } else if (last_.fate == Fate::ran_too_long || last_.status != Termination{}) {
    give_up(Termination::with(ExitStatus::failed), {HoldingStep::report_hook_failed});
  }
}

void HoldingMachine::on_command_ended() {
  steps_ = {HoldingStep::dismiss_sentinel};
  status_ = last_.status;
  if (last_.fate == Fate::replaced) {
    status_ = Termination::with(ExitStatus::superseded);
    steps_.push_back(HoldingStep::report_replaced);
  } else if (last_.fate == Fate::ran_too_long) {
    status_ = Termination::with(ExitStatus::ran_too_long);
    steps_.push_back(HoldingStep::report_ran_too_long);
  }
  if (runs_once_ && status_ == Termination{}) {
    steps_.push_back(has_succeeded() ? HoldingStep::note_job_done
                                     : HoldingStep::report_job_not_done);
  }
  steps_.push_back(HoldingStep::note_outcome);
  // A finished job is protected by its key, and a crash during the hold would lose that key.
  if (!runs_once_ || !has_succeeded()) {
    steps_.push_back(HoldingStep::hold_for_minimum);
  }
  steps_.push_back(HoldingStep::release);
}

void HoldingMachine::give_up(Termination status, std::initializer_list<HoldingStep> reports) {
  status_ = status;
  steps_ = reports;
  steps_.insert(steps_.end(),
                {HoldingStep::kill_leftovers, HoldingStep::note_outcome, HoldingStep::release});
}

bool HoldingMachine::has_succeeded() const {
  return status_ == Termination{} && !was_interrupted();
}

bool HoldingMachine::was_interrupted() const { return last_.was_interrupted(); }

bool HoldingMachine::has_lost_lock() const {
  return last_.fate == Fate::too_late || last_.fate == Fate::lost || last_.fate == Fate::lost_late;
}

}  // namespace dexlock
