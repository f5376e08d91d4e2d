#include "client/admin/lock_move.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "base/message_lines.hpp"
#include "client/admin/archive_admin.hpp"
#include "client/admin/new_names.hpp"
#include "client/admin/package_locks.hpp"
#include "client/ops/record_description.hpp"
#include "os/wall_time.hpp"
#include "protocol/record/record_fields.hpp"
#include "protocol/wire/closed_store.hpp"

namespace dexlock {
namespace {

// A waiting deployment writes to a frozen lock, which outdates a copy that is in progress.
constexpr int kCopyAttempts = 4;
// This takes the place of the move's ID while the new servers have not drawn one.
constexpr const char* kPendingMove = "pending";
// A supervisor releases its report when it sees the freeze. A dead one's lease ends by then too.
constexpr std::chrono::milliseconds kReportReleaseWait{15'000};

std::string advice_for_held(const std::string& name) {
  return package_role(name) == PackageRole::package
             ? " | a running package cannot move; stop it with dex-lock failover stop " +
                   name.substr(kPackageLockPrefix.size())
             : "";
}

ChangeOutcome not_moved(std::string reason, const Record& record) {
  return {.done = false, .reason = std::move(reason), .holders = shown_holders(record)};
}

std::string why_not_arrived(Declined declined, const Record& target) {
  if (target.gate.state == GateState::moved) {
    return "on the new lock servers it has " + gate_text(target.gate) + " | " +
           std::string(kReturnAdvice);
  }
  const std::string text = "on the new lock servers it is " + closed_text({declined, target});
  if (declined == Declined::held) {
    return text +
           "; moving the lock would replace that reservation, so wait until it ends, or run "
           "dex-lock unreserve --force with the new configuration; then run the command again";
  }
  return declined != Declined::gate_closed ? text
         : is_note_of_migration(target.gate.note)
             ? text + "; finish that move first"
             : text + "; run the command again once it has been unfrozen there";
}

}  // namespace

Result<Migration> MigrationRun::identify() {
  TRY(from.look());
  TRY(to.look());
  if (from.group().id == to.group().id) {
    return fail(Errc::bad_argument,
                "--from and --to refer to the same lock servers (group " + to.group().id + ")");
  }
  return Migration{
      .from = from.group().id, .to = to.group().id, .to_servers = to.servers(), .id = {}};
}

Result<void> MigrationRun::raise_tokens(Epoch least) {
  TRY(to.look());
  if (to.group().epoch >= least) {
    return {};
  }
  const Result<void> raised = is_destination_closed()
                                  ? fail(Errc::bad_config, std::string(kClosedDestination))
                                  : to.raise_epoch(least);
  return raised
             ? raised
             : fail(raised.error().code,
                    "cannot ensure that fencing tokens keep increasing on the new lock servers: " +
                        raised.error().text);
}

bool MigrationRun::is_destination_closed() const {
  const auto servers = closed_servers(to.runtime(), to.context());
  return servers && !servers->closed.empty();
}

LockMove::LockMove(MigrationRun& run, std::string name) : run_(run), name_(std::move(name)) {
  run_.from.switch_to(name_);
  run_.to.switch_to(name_);
}

Result<ChangeOutcome> LockMove::move() {
  TRY(read_both());
  if (!is_done()) {
    auto outcome = obstacle();
    if (!outcome) {
      TRY(run_.raise_tokens(run_.from.group().epoch));
      int attempts = 0;
      do {
        TRY_ASSIGN(outcome, take_steps());
      } while (std::exchange(is_copy_outdated_, false) && ++attempts < kCopyAttempts);
    }
    // The obstacle may have been another client that has now finished the same move.
    if (outcome->done || !read_both() || !is_done()) {
      return *outcome;
    }
  }
  return ChangeOutcome{.done = true, .holders = shown_holders(target_)};
}

bool LockMove::was_used() const { return has_own_state(source_); }

Result<void> LockMove::check() {
  TRY(read_both());
  return source_.gate.state == GateState::moved ? Result<void>() : check_destination();
}

Result<bool> LockMove::begin() {
  TRY(read_both());
  if (has_moved(source_, migration_)) {
    return true;
  }
  if (source_.gate.state == GateState::moved) {
    // Clients that switch to the new servers must not start a second lock of this name there.
    const auto redirect_if_unused = [this](const Record& base, const ReleaseSpec& spec) {
      Record next = base;
      if (base.version <= kRecordVersion && base.gate.state == GateState::open && base.is_free() &&
          !has_own_state(base)) {
        next.gate = source_.gate;
        next.op = spec.op;
      }
      return Change::write(std::move(next));
    };
    TRY(run_.to.alter(redirect_if_unused));
    warn(name_ + " is left out, because it has already " + gate_text(source_.gate));
    return false;
  }
  TRY(check_destination());
  // A lock that cannot leave yet, such as a frozen one, must not be granted there either.
  TRY_ASSIGN(const auto arrived, run_.to.alter(arrival()));
  if (const auto* refusal = std::get_if<NotAmended>(&arrived);
      refusal != nullptr &&
      (target_.gate.state != GateState::moved || refusal->record.gate != target_.gate)) {
    return fail(Errc::held_by_other, why_not_arrived(refusal->declined, refusal->record));
  }
  return true;
}

Result<void> LockMove::pause() {
  TRY_ASSIGN(migration_, run_.identify());
  migration_.id = kPendingMove;
  const auto freeze = [this](const Record& base, const ReleaseSpec& spec) {
    return base.gate.state == GateState::open ? leave(base, migration_, spec.op)
                                              : Change::write(base);
  };
  TRY_ASSIGN(const auto record, drained(run_.from, freeze));
  if (stopped_) {
    return fail(Errc::held_by_other, record.is_free()
                                         ? stopped_->reason
                                         : "on the old lock servers it is " + held_text(record));
  }
  return {};
}

Result<void> LockMove::unpause() {
  TRY_ASSIGN(migration_, run_.identify());
  migration_.id = kPendingMove;
  const auto unfreeze = [this](const Record& base, const ReleaseSpec& spec) {
    return is_leaving(base, migration_) ? lift(base, spec) : Change::decline(Declined::gate_closed);
  };
  TRY(run_.from.alter(unfreeze, true));
  return {};
}

Result<void> LockMove::read_both() {
  TRY_ASSIGN(migration_, run_.identify());
  TRY_ASSIGN(source_, run_.from.current());
  const auto target = run_.to.current();
  if (!target) {
    return mentions_closed_store(target.error().text)
               ? fail(target.error().code,
                      "cannot move " + name_ + ": " + std::string(kClosedDestination))
               : std::unexpected(target.error());
  }
  target_ = *target;
  migration_.target_op = target_.op;
  is_returning_ = is_returning_ || target_.gate.state == GateState::moved;
  return {};
}

bool LockMove::is_done() const {
  return has_moved(source_, migration_) && !arrival_id(target_, migration_);
}

Change LockMove::trial_arrival() const {
  return arrive(target_, migration_, target_.op, unix_time_of(run_.to.runtime().wall_now()));
}

// Tries the steps on the records that were read, so that a hopeless move changes neither group.
std::optional<ChangeOutcome> LockMove::obstacle() const {
  if (const Change left = leave(source_, migration_, source_.op); !left.next) {
    return not_moved("on the old lock servers it is " + closed_text({left.declined, source_}),
                     source_);
  }
  const Change arrived = trial_arrival();
  if (!arrived.next) {
    return not_moved(why_not_arrived(arrived.declined, target_), target_);
  }
  if (!Change::write_if_room(with_state_of(*arrived.next, source_)).next) {
    return not_moved(
        "its state does not fit into its record on the new lock servers; end some of its "
        "reservations, then run the command again",
        source_);
  }
  return std::nullopt;
}

Result<void> LockMove::check_destination() const {
  if (arrival_id(source_, reversed(migration_))) {
    return fail(Errc::held_by_other,
                "it is still moving in the opposite direction; finish that move first");
  }
  // A freeze or a reservation can end, and clients could then hold the lock on both sides.
  if (const Change arrived = trial_arrival();
      !arrived.next && target_.gate.state != GateState::moved) {
    return fail(Errc::held_by_other, why_not_arrived(arrived.declined, target_));
  }
  return {};
}

MigrationSide::Step LockMove::arrival() {
  return [this](const Record& base, const ReleaseSpec& spec) {
    return arrive(base, migration_, spec.op, spec.now);
  };
}

Result<ChangeOutcome> LockMove::take_steps() {
  TRY_ASSIGN(const auto arrived, drained(run_.to, arrival()));
  if (stopped_) {
    return *stopped_;
  }
  const auto id = arrival_id(arrived, migration_);
  if (!id) {
    return not_moved("on the new lock servers it is " + unbroken(gate_text(arrived.gate)), arrived);
  }
  migration_.id = *id;
  migration_.target_op = arrived.op;
  const auto leaving = [this](const Record& base, const ReleaseSpec& spec) {
    return leave(base, migration_, spec.op);
  };
  TRY_ASSIGN(const auto left, drained(run_.from, leaving));
  if (stopped_) {
    return *stopped_;
  }
  if (keeps_own_state(migration_) && !has_moved(left, migration_)) {
    for (std::string& text : own_state_warnings(name_, arrived, left)) {
      warn(std::move(text));
    }
  }
  TRY_ASSIGN(const auto archive,
             carry_archived_keys(run_.from, run_.to, name_, left, arrived, migration_));
  const bool same_epoch = run_.from.group().epoch == run_.to.group().epoch;
  const std::array<std::pair<MigrationSide*, MigrationSide::Step>, 3> steps{{
      {&run_.to,
       [&](const Record& base, const ReleaseSpec& spec) {
         return inherit(base, left, same_epoch, migration_, spec.op, archive);
       }},
      {&run_.from, [&](const Record& base,
                       const ReleaseSpec& spec) { return moved(base, left, migration_, spec.op); }},
      {&run_.to, [&](const Record& base,
                     const ReleaseSpec& spec) { return open_arrived(base, migration_, spec); }},
  }};
  ChangeOutcome done{.done = true};
  for (const auto& [side, step] : steps) {
    TRY_ASSIGN(const auto outcome, side->alter(step, &step == &steps.back().second));
    const Record& record = record_after(outcome);
    if (const auto* refusal = std::get_if<NotAmended>(&outcome)) {
      is_copy_outdated_ = refusal->declined == Declined::held;
      return not_moved(
          "another client changed the lock in the meantime; it is now " +
              (record.is_free() ? unbroken(gate_text(record.gate)) : held_text(record)) +
              "; run the command again",
          record);
    }
    done.holders = shown_holders(record);
  }
  if (left.schedule.is_present() && !std::exchange(run_.has_warned_of_schedules, true)) {
    warn(
        "the old lock servers cannot monitor the scheduled jobs that have moved, so run dex-lock "
        "check with the new configuration too; they warn about each job until you run dex-lock "
        "once NAME --reset with the old configuration");
  }
  return done;
}

// Applies `hold`, and returns the record once it has no holder. Otherwise it sets `stopped_`.
Result<Record> LockMove::drained(MigrationSide& side, const MigrationSide::Step& hold) {
  const bool is_new = &side == &run_.to;
  const std::string where = is_new ? "on the new lock servers" : "on the old lock servers";
  const MigrationOptions& options = run_.options;
  const auto wait = package_role(name_) == PackageRole::report
                        ? std::max(options.wait, kReportReleaseWait)
                        : options.wait;
  const std::string advice = advice_for_held(name_);
  for (;;) {
    TRY_ASSIGN(const auto outcome, side.alter(hold));
    const Record& record = record_after(outcome);
    if (const auto* refusal = std::get_if<NotAmended>(&outcome)) {
      stopped_ = not_moved(is_new ? why_not_arrived(refusal->declined, record)
                                  : where + " it is " + why_not(*refusal),
                           record);
      return record;
    }
    if (record.is_free()) {
      return record;
    }
    if (wait == std::chrono::milliseconds(0)) {
      stopped_ = not_moved(where + ": on hold, but still " + held_text(record) + advice, record);
      return record;
    }
    const auto on_wait = [&](const std::string& why) {
      if (options.on_wait) {
        options.on_wait(where + " " + why + advice);
      }
    };
    TRY_ASSIGN(const auto waited, side.drain(wait, on_wait));
    if (!waited.done) {
      stopped_ = waited;
      stopped_->reason = where + ": " + waited.reason + advice;
      return record;
    }
  }
}

void LockMove::warn(std::string text) {
  if (std::ranges::count(run_.remarks.warnings, text) == 0) {
    run_.remarks.warnings.push_back(std::move(text));
  }
}

}  // namespace dexlock
