#include "sim/users/breaker.hpp"

#include <utility>

#include "client/ops/lock_editor.hpp"
#include "protocol/record/stand_in.hpp"

namespace dexlock::sim {

std::optional<Nanoseconds> Breaker::own_timer() const {
  return process_ || sim_.healed ? std::nullopt : std::optional(next_call_);
}

void Breaker::on_own_timer() {
  pause_briefly();
  LockCheckers& lock = sim_.checkers.lock(kLockName);
  const Record& record = lock.newest();
  if (record.is_free() || is_stand_in(record.holders.front())) {
    return;
  }
  const FencingToken token = record.holders.front().token;
  note("breaks token " + std::to_string(token.value));
  lock.holds.on_break(token);
  adopt(host_.spawn());
  process_->run([this, &process = *process_, token] { run_command(process, token); });
}

void Breaker::run_command(Process& process, FencingToken token) {
  DrivenEngine engine(process, host_.context(), Process::call_options());
  const auto outcome = engine.run<AmendOutcome>([&](Engine& on, auto done) {
    return start_amend(on, kLockName, BreakHolder{token}, std::move(done));
  });
  if (process.alive()) {
    sim_.counts.add(Seen::locks_broken, outcome ? 1 : 0);
    exit_process();
    rearm();
  }
}

}  // namespace dexlock::sim
