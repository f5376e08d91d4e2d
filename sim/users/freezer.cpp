#include "sim/users/freezer.hpp"

#include <utility>

#include "client/ops/lock_editor.hpp"

namespace dexlock::sim {

Freezer::Freezer(Host& host, std::string name) : User(host), lock_(std::move(name)) {
  next_call_ = within(4 * sim_.scenario.lease);
}

std::optional<Nanoseconds> Freezer::own_timer() const {
  return process_ ? std::nullopt : std::optional(next_call_);
}

void Freezer::on_own_timer() {
  const Record& record = sim_.checkers.lock(lock_).newest();
  if (const auto before = std::exchange(frozen_record_, std::nullopt);
      before && !sim_.checkers.lock(lock_).transfers.explains(*before, record)) {
    sim_.findings.add(sim_.now(), "freeze", "the lock was granted while it was frozen");
  } else if (before && record.gate.state == GateState::open) {
    sim_.findings.add(sim_.now(), "freeze", "the freeze has ended without an unfreeze");
  }
  // A freeze with an unknown outcome can take effect late, so the operator keeps unfreezing.
  freezes_ = !freezes_ && !sim_.healed;
  adopt(host_.spawn());
  note("is " + state_text());
  process_->run([this, &process = *process_] { run_command(process); });
}

void Freezer::run_command(Process& process) {
  const Nanoseconds lease = sim_.scenario.lease;
  DrivenEngine engine(process, host_.context(), Process::call_options());
  const auto outcome = engine.run<AmendOutcome>([&](Engine& on, auto done) {
    return start_amend(on, lock_, freezes_ ? Amendment(PutOnHold{"maintenance"}) : LiftHold{},
                       std::move(done));
  });
  const auto* amended = outcome ? std::get_if<Amended>(&*outcome) : nullptr;
  if (process.alive() && freezes_ && amended != nullptr) {
    sim_.counts.add(Seen::freezes);
    frozen_record_ = amended->record;
    if (chance(300'000)) {
      const auto drained = engine.run<ChangeOutcome>([&](Engine& on, auto done) {
        return start_drain(on, lock_, 2 * sim_.scenario.lease, {}, std::move(done));
      });
      if (process.alive() && drained && drained->done &&
          !sim_.checkers.lock(lock_).newest().is_free()) {
        sim_.findings.add(sim_.now(), "freeze", "the operator was told that a held lock is free");
      }
    }
  }
  if (process.alive()) {
    if (!outcome) {
      check_error(outcome.error());
    }
    exit_process();
    next_call_ = within(freezes_ || amended == nullptr || sim_.healed ? lease : 6 * lease);
    rearm();
  }
}

}  // namespace dexlock::sim
