#include "sim/users/migrator.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/admin/admin.hpp"
#include "client/ops/lock_editor.hpp"
#include "protocol/record/agreement.hpp"
#include "protocol/record/key_archive.hpp"
#include "protocol/record/migration.hpp"
#include "protocol/record/older_keys.hpp"
#include "protocol/record/record_text.hpp"
#include "sim/runtime/server.hpp"
#include "sim/users/false_start.hpp"

namespace dexlock::sim {
namespace {

// A run is too short to fill the list of finished jobs, so the operator adds hashes to it.
constexpr std::size_t kJobsOfFirstLeg = 290;
constexpr std::size_t kJobsOfLaterLegs = 40;

std::string past_job(std::size_t leg, std::size_t age) {
  return "past" + std::to_string(leg) + '-' + std::to_string(age);
}

// Records more finished jobs, and resets one that the previous move has carried.
Change with_past_jobs(const Record& base, std::size_t leg, std::size_t jobs, const OpId& op) {
  if (is_done(base, past_job(leg, 0))) {
    return Change::write(base);
  }
  auto hashes = older_keys(base);
  if (leg > 0) {
    std::erase(hashes, job_key_hash(past_job(leg - 1, 0)));
  }
  for (std::size_t age = 0; age < jobs; ++age) {
    hashes.insert(leg == 0 ? hashes.end() : hashes.begin(), job_key_hash(past_job(leg, age)));
  }
  Record next = base;
  set_older_keys(next, hashes);
  next.op = op;
  return Change::write_if_room(std::move(next));
}

// This value has a higher token than the real ones, and sorts before all of them.
Change with_trial_value(Record record, const ReleaseSpec& spec) {
  record.data = "-trial";
  record.data_token = make_token(spec.epoch, 1'000'000);
  record.op = spec.op;
  return Change::write(std::move(record));
}

// Returns true if a job of the first leg is done on the old side, but not on the new one.
bool has_lost_past_job(Checkers& checkers, const std::string& name, const Record& old,
                       const Record& now) {
  const auto is_finished = [&](const Record& record, const std::string& key) {
    const std::string archive = key_archive(record).id;
    return is_done(record, key) ||
           (!archive.empty() &&
            archived_key(
                checkers.lock(archived_key_name(name, archive, job_key_hash(key))).newest())
                .is_done());
  };
  for (std::size_t age = kOlderKeysKept / 2; age < kJobsOfFirstLeg; ++age) {
    if (is_finished(old, past_job(0, age)) && !is_finished(now, past_job(0, age))) {
      return true;
    }
  }
  return false;
}

// Clients may have used the lock since it arrived, so `now` can be ahead of `old`.
std::string fault_of_move(const Record& old, const Record& now, std::size_t leg) {
  if (old.gate.state != GateState::moved || !old.is_free() || now.gate.state != GateState::open) {
    return "it is not closed on one side and open on the other";
  }
  if (now.data < old.data) {
    return "its value is lost";
  }
  auto recent = older_keys(old);
  recent.resize(std::min(recent.size(), kOlderKeysKept / 2));
  const auto kept = older_keys(now);
  if (!std::ranges::all_of(old.done, [&](const DoneJob& job) { return is_done(now, job.key); }) ||
      !std::ranges::all_of(recent,
                           [&](const auto& hash) { return std::ranges::count(kept, hash) > 0; })) {
    return "a recent job no longer counts as done";
  }
  if (leg > 0 && is_done(now, past_job(0, 0))) {
    return "a job that was reset counts as done again";
  }
  return old.last && (!now.last || now.last->token < old.last->token) ? "its last holder is lost"
                                                                      : "";
}

}  // namespace

Migrator::Migrator(Host& host, MigrationPlan plan)
    : User(host),
      plan_(std::move(plan)),
      moves_all_(chance(600'000)),
      rehearses_(chance(300'000)),
      makes_false_start_(chance(250'000)),
      next_call_(within(2 * sim_.scenario.think_max + sim_.scenario.lease)) {
  plan_leg();
}

void Migrator::plan_leg() {
  if (chance(200'000)) {
    plan_raise();
  }
  freezes_ = chance(400'000);
  has_repaired_ = false;
  announced_.clear();
  if (plan_.route.size() > 2) {
    without_history_ = plan_.names;
  }
}

void Migrator::plan_raise() {
  for (Server* server : from().servers) {
    if (const auto& group = server->identity().proposed) {
      least_epoch_ = std::max(least_epoch_.value_or(Epoch{}), Epoch{group->epoch.value + 1});
    }
  }
}

std::optional<Nanoseconds> Migrator::own_timer() const {
  return satisfied_ || process_ ? std::nullopt : std::optional(next_call_);
}

void Migrator::on_own_timer() {
  adopt(host_.spawn());
  process_->run([this, &process = *process_] { run_command(process); });
}

const Record& Migrator::record_in(const MigrationStop& stop, const std::string& name) const {
  return sim_.checkers.register_of(stop.group, name).registers.newest();
}

void Migrator::run_command(Process& process) {
  Nanoseconds pause = sim_.scenario.lease / 10;
  if (std::exchange(makes_false_start_, false)) {
    note("begins a migration and abandons it");
    plan_raise();
    must_give_up_ = true;
    run_false_start(process, from().servers, to().addresses);
  } else if (must_give_up_) {
    note("gives up the migration");
    const auto reopened = give_up_migration(process, host_.context_for(from().addresses));
    if (process.alive()) {
      must_give_up_ = !reopened;
      last_result_ = reopened ? "" : reopened.error().text;
    }
  } else if (least_epoch_) {
    note("raises the epoch of the old group");
    const auto raised = raise_epoch(process, host_.context_for(from().addresses), *least_epoch_);
    if (process.alive()) {
      least_epoch_ = raised ? std::nullopt : least_epoch_;
      last_result_ = raised ? "" : raised.error().text;
      // A delayed request can close a server again after the migration was given up.
      must_give_up_ = leg_ == 0 && (last_result_.contains("--give-up") ||
                                    last_result_.contains("undo the migration"));
    }
  } else if (!without_history_.empty()) {
    add_history(process);
  } else if (std::exchange(rehearses_, false)) {
    note("stores a trial value on the new servers");
    amend(process, to(), plan_.names.front(), Alter{.change = with_trial_value});
  } else if (std::exchange(freezes_, false)) {
    note("freezes " + plan_.names.front());
    amend(process, from(), plan_.names.front(), PutOnHold{"maintenance"});
  } else if (!refused_.empty()) {
    note("unfreezes " + *refused_.begin());
    amend(process, from(), refused_.extract(refused_.begin()).value(), LiftHold{});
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

bool Migrator::amend(Process& process, const MigrationStop& stop, const std::string& name,
                     const Amendment& amendment) {
  DrivenEngine engine(process, host_.context_for(stop.addresses), Process::call_options());
  const auto outcome = engine.run<AmendOutcome>(
      [&](Engine& on, auto done) { return start_amend(on, name, amendment, std::move(done)); });
  return process.alive() && outcome && std::holds_alternative<Amended>(*outcome);
}

void Migrator::add_history(Process& process) {
  const std::string name = without_history_.back();
  note("adds finished jobs to " + name);
  const std::size_t jobs = name != plan_.names.front() ? 2
                           : leg_ == 0                 ? kJobsOfFirstLeg
                                                       : kJobsOfLaterLegs;
  const auto change = [leg = leg_, jobs](const Record& base, const ReleaseSpec& spec) {
    return with_past_jobs(base, leg, jobs, spec.op);
  };
  if (amend(process, from(), name, Alter{.change = change})) {
    without_history_.pop_back();
  }
}

void Migrator::migrate(Process& process) {
  note(moves_all_ ? "migrates all locks" : "migrates locks by name");
  const Scenario& scenario = sim_.scenario;
  const ClientContext source = host_.context_for(from().addresses);
  const ClientContext target = host_.context_for(to().addresses);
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
    names = begin_migration(process, source, target, options, remarks);
    if (!process.alive()) {
      return;
    }
    if (!names) {
      on_begin_failed(process, names.error());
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
    const Gate& gate = record_in(from(), name).gate;
    if (gate.state == GateState::hold && !is_note_of_migration(gate.note)) {
      refused_.insert(name);
    }
  };
  migrate_locks(process, source, target, options, *names, remarks, on_outcome);
  if (process.alive() && moved == names->size()) {
    on_all_moved();
  }
}

void Migrator::on_begin_failed(Process& process, const Error& error) {
  last_result_ = error.text;
  note("gets the error: " + last_result_);
  // As the error advises, a reconfiguration brings back a server that has missed the last one.
  if (sim_.healed && last_result_.contains("start the missing server") && !has_repaired_ &&
      announced_.empty() && give_up_migration(process, host_.context_for(from().addresses))) {
    has_repaired_ = true;
    plan_raise();
  }
}

void Migrator::on_all_moved() {
  const auto is_open = [](Server* server) { return !server->is_closed_to_new_names(); };
  if (static_cast<std::size_t>(std::ranges::count_if(to().servers, is_open)) <
      majority(to().servers.size())) {
    sim_.findings.add(sim_.now(), "migration",
                      "all locks are reported as moved, but the new servers refuse new names");
  }
  if (leg_ + 2 == plan_.route.size()) {
    // A command that has succeeded during the faults is repeated, which must change nothing.
    satisfied_ = sim_.healed;
    sim_.counts.add(Seen::moves_back, satisfied_ && leg_ > 0 ? 1 : 0);
    return;
  }
  // The first group has never stored this lock, so it must be reopened first.
  if (moves_all_ && leg_ == 0) {
    announce(plan_.names.emplace_back("late"));
  }
  ++leg_;
  plan_leg();
}

void Migrator::on_moved(const std::string& name) {
  note("has moved " + name);
  const Record& old = record_in(from(), name);
  const Record& now = record_in(to(), name);
  const std::string fault = has_lost_past_job(sim_.checkers, name, old, now)
                                ? "an old job no longer counts as done"
                                : fault_of_move(old, now, leg_);
  if (!fault.empty()) {
    sim_.findings.add(sim_.now(), "migration",
                      name + " is reported as moved, but " + fault + ": the old servers have " +
                          record_text(old) + " and the new ones have " + record_text(now));
  }
  announce(name);
}

void Migrator::announce(const std::string& name) {
  if (announced_.insert(name).second) {
    plan_.switch_clients(name, to());
  }
}

}  // namespace dexlock::sim
