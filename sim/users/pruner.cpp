#include "sim/users/pruner.hpp"

#include <chrono>

#include "client/admin/admin.hpp"

namespace dexlock::sim {

std::optional<Nanoseconds> Pruner::own_timer() const {
  return process_ || sim_.healed ? std::nullopt : std::optional(next_run_);
}

void Pruner::on_own_timer() {
  adopt(host_.spawn());
  note("runs prune");
  process_->run([this, &process = *process_] { run_command(process); });
}

void Pruner::run_command(Process& process) {
  const auto pruning = prepare_pruning(
      process, host_.context(), {.idle = std::chrono::seconds(0), .delete_old_copies = true});
  if (pruning && process.alive() && chance(300'000)) {
    process.sleep(between(sim_.random, kAtOnce, sim_.scenario.think_max));  // The operator reads.
  }
  const auto pruned = pruning ? (*pruning)->run() : std::unexpected(pruning.error());
  if (process.alive()) {
    note(pruned ? "has pruned " + std::to_string(pruned->removed) : pruned.error().text);
    exit_process();
    next_run_ = within(sim_.scenario.lease);
    rearm();
  }
}

}  // namespace dexlock::sim
