#include "sim/users/upgrader.hpp"

#include "client/admin/table_upgrade.hpp"

namespace dexlock::sim {

std::optional<Nanoseconds> Upgrader::own_timer() const {
  return process_ || sim_.healed ? std::nullopt : next_run_;
}

void Upgrader::on_own_timer() {
  adopt(host_.spawn());
  note("runs database --upgrade");
  process_->run([this, &process = *process_] { run_command(process); });
}

void Upgrader::run_command(Process& process) {
  const auto done = upgrade_table(process, host_.context());
  if (process.alive()) {
    note(done ? "has upgraded the table" : done.error().text);
    sim_.counts.add(Seen::cas_upgrades, done ? 1 : 0);
    exit_process();
    next_run_ = done ? std::nullopt : std::optional(within(sim_.scenario.lease));
    rearm();
  }
}

}  // namespace dexlock::sim
