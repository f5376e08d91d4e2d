#include "sim/users/migrator.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/admin/admin.hpp"
#include "client/ops/lock_editor.hpp"
#include "lock/agreement.hpp"
#include "lock/migration.hpp"
#include "lock/record_text.hpp"

namespace dexlock::sim {

Migrator::Migrator(Host& host, MigrationPlan plan)
    : User(host),
      plan_(std::move(plan)),
      moves_all_(chance(600'000)),
      raises_epoch_(chance(200'000)),
      freezes_(chance(400'000)),
      next_call_(within(2 * sim_.scenario.think_max + sim_.scenario.lease)) {}

std::optional<Nanoseconds> Migrator::own_timer() const {
  return satisfied_ || process_ ? std::nullopt : std::optional(next_call_);
}

void Migrator::on_own_timer() {
  adopt(host_.spawn());
  process_->run([this, &process = *process_] { run_command(process); });
}

const Record& Migrator::record_in(const std::string& group, const std::string& name) const {
  return sim_.checkers.register_of(group, name).registers.newest();
}

void Migrator::run_command(Process& process) {
  Nanoseconds pause = sim_.scenario.lease / 10;
  if (raises_epoch_) {
    note("raises the epoch of the old group");
    const auto raised = raise_epoch(process, host_.context(), least_epoch_);
    if (process.alive()) {
      raises_epoch_ = !raised;
      last_result_ = raised ? "" : raised.error().text;
    }
  } else if (std::exchange(freezes_, false)) {
    set_frozen(process, plan_.names.front(), true);
  } else if (!refused_.empty()) {
    set_frozen(process, refused_.extract(refused_.begin()).value(), false);
  } else {
    migrate(process);
    pause = sim_.scenario.lease;
  }
  if (process.alive()) {
    exit_process();
    next_call_ = within(pause);
    rearm();
  }
}

void Migrator::set_frozen(Process& process, const std::string& name, bool frozen) {
  note((frozen ? "freezes " : "unfreezes ") + name);
  DrivenEngine engine(process, host_.context(), Process::call_options());
  static_cast<void>(engine.run<AmendOutcome>([&](Engine& on, auto done) {
    return start_amend(on, name, frozen ? Amendment(PutOnHold{"maintenance"}) : LiftHold{},
                       std::move(done));
  }));
}

void Migrator::migrate(Process& process) {
  note(moves_all_ ? "migrates all locks" : "migrates locks by name");
  const Scenario& scenario = sim_.scenario;
  const ClientContext target = host_.context_for(plan_.new_servers);
  // A `reserve` that was killed may hold the lock with its own lease of ten seconds.
  const Nanoseconds longest = 4 * (scenario.lease + scenario.stop) * scenario.lease_times_max +
                              std::chrono::seconds(scenario.pipelines != 0 ? 15 : 0);
  MigrationOptions options;
  options.wait = std::chrono::floor<std::chrono::milliseconds>(sim_.healed ? longest
                                                               : sim_.fault(300'000)
                                                                   ? Nanoseconds(0)
                                                                   : within(longest) - sim_.now());
  Remarks remarks;
  Result<std::vector<std::string>> names = plan_.names;
  if (moves_all_) {
    names = begin_migration(process, host_.context(), target, options, remarks);
    if (!process.alive()) {
      return;
    }
    if (!names) {
      last_result_ = names.error().text;
      note("gets the error: " + last_result_);
      // As the error advises, a reconfiguration brings back a server that has missed the last one.
      if (sim_.healed && last_result_.contains("start the missing server") &&
          least_epoch_ == Epoch{2} && announced_.empty() &&
          give_up_migration(process, host_.context())) {
        least_epoch_ = Epoch{3};
        raises_epoch_ = true;
      }
      return;
    }
    std::ranges::for_each(plan_.names, [this](const std::string& name) { announce(name); });
  }
  std::size_t moved = 0;
  const auto on_outcome = [&](const std::string& name, const Result<ChangeOutcome>& outcome) {
    if (!process.alive()) {
      return;
    }
    if (outcome && outcome->done) {
      ++moved;
      on_moved(name);
      return;
    }
    last_result_ = name + ": " + (outcome ? outcome->reason : outcome.error().text);
    note("has not moved " + last_result_);
    const Gate& gate = record_in(plan_.old_group, name).gate;
    if (gate.state == GateState::hold && !is_note_of_migration(gate.note)) {
      refused_.insert(name);
    }
  };
  migrate_locks(process, host_.context(), target, options, *names, remarks, on_outcome);
  // A command that has succeeded during the faults is repeated, which must change nothing.
  if (process.alive() && moved == names->size() && sim_.healed) {
    satisfied_ = true;
  }
}

void Migrator::on_moved(const std::string& name) {
  note("has moved " + name);
  const Record& old = record_in(plan_.old_group, name);
  const Record& now = record_in(plan_.new_group, name);
  const bool has_value =
      now.data_token > old.data_token || (now.data_token == old.data_token && now.data == old.data);
  const bool has_jobs =
      std::ranges::all_of(old.done, [&](const DoneJob& job) { return is_done(now, job.key); });
  if (old.gate.state != GateState::moved || !old.is_free() || now.gate.state != GateState::open ||
      !has_value || !has_jobs) {
    sim_.findings.add(sim_.now(), "migration",
                      name + " is reported as moved, but the old servers have " + record_text(old) +
                          " and the new ones have " + record_text(now));
  }
  announce(name);
}

void Migrator::announce(const std::string& name) {
  if (announced_.insert(name).second) {
    plan_.switch_clients(name);
  }
}

}  // namespace dexlock::sim
