#include "client/ops/archived_keys.hpp"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <utility>

#include "base/try.hpp"
#include "client/engine/quorum_status.hpp"
#include "client/ops/lock_editor.hpp"
#include "client/ops/read_record.hpp"
#include "client/ops/record_description.hpp"
#include "protocol/record/agreement.hpp"
#include "protocol/record/migration.hpp"
#include "protocol/record/older_keys.hpp"

namespace dexlock {
namespace {

constexpr TimeLimit kKeyRecordLimit = TimeLimit::at_least(std::chrono::seconds(10));
constexpr std::chrono::milliseconds kFullStoreRecheck{200};

Error migrating_keys_error(const Gate& gate) {
  return {Errc::bad_config, "the lock is being migrated, or has been (" + gate_text(gate) +
                                "); repeat the command on the new lock servers once it has moved"};
}

Error declined_write_error(const NotAmended& declined) {
  if (declined.declined == Declined::gate_closed) {
    return migrating_keys_error(declined.record.gate);
  }
  return declined.declined == Declined::not_held
             ? Error{Errc::lease_lost, "the lock was taken away"}
             : Error{Errc::bad_argument, why_not(declined)};
}

class SingleRecordWrite final : public LockOperation {
 public:
  SingleRecordWrite(Engine& engine, RecordWrite write, Completion<void> done)
      : LockOperation(engine, std::move(write.name), Memory::ignore),
        alter_{.change = std::move(write.change)},
        done_(std::move(done)) {}

  void start() {
    const auto begin = [this] {
      drive_as_bystander(false).amend(alter_);
      recheck_.set_after(kFullStoreRecheck);
    };
    run_step({.limit = kKeyRecordLimit,
              .begin = begin,
              .on_event = [this](const Event& event) { on_write_event(event); },
              .ends_if_refused = true},
             [this](bool is_written) {
               complete(done_, is_written ? Result<void>() : std::unexpected(failure()));
             });
  }

 private:
  void on_write_event(const Event& event) {
    if (std::holds_alternative<Amended>(event)) {
      end_step();
    } else if (const auto* declined = std::get_if<NotAmended>(&event)) {
      fail_step(declined_write_error(*declined));
    } else if (std::holds_alternative<AlarmRaised>(event)) {
      fail_step(cloned_client_error());
    }
  }

  // The session would treat a store without room for another name as an outage.
  void check_for_full_store() {
    if (auto error = permanent_error(cluster(), name())) {
      fail_step(std::move(*error));
    } else {
      recheck_.set_after(kFullStoreRecheck);
    }
  }

  Alter alter_;
  Completion<void> done_;
  Timer recheck_{runtime(), [this] { check_for_full_store(); }};
};

class RecordWrites final : public AsyncOperation {
 public:
  RecordWrites(Engine& engine, std::vector<RecordWrite> writes, Completion<void> done)
      : engine_(engine), writes_(std::move(writes)), done_(std::move(done)) {}

  void start() { first_.set_after(std::chrono::milliseconds(0)); }

 private:
  void start_more() {
    for (; next_ < writes_.size() && running_.size() < kArchiveBatch; ++next_) {
      running_[next_] = start_operation<SingleRecordWrite>(
          engine_, std::move(writes_[next_]),
          [this, index = next_](const Result<void>& outcome) { on_written(index, outcome); });
    }
    if (running_.empty()) {
      complete(done_, {});
    }
  }

  void on_written(std::size_t index, const Result<void>& outcome) {
    running_.erase(index);
    if (outcome) {
      start_more();
    } else {
      running_.clear();
      complete(done_, outcome);
    }
  }

  Engine& engine_;
  std::vector<RecordWrite> writes_;
  Completion<void> done_;
  std::size_t next_ = 0;
  std::map<std::size_t, OperationHandle> running_;
  Timer first_{engine_.runtime(), [this] { start_more(); }};
};

// What the change of the lock's own record has found. A change may be tried again after it has
// taken effect, so the largest effect counts.
struct ResetInLock {
  ForgottenJobs forgotten;
  std::string archive;
  ArchivedKey mark;
};

Change reset_in_lock(const Record& base, const ReleaseSpec& as, const std::string& key,
                     ResetInLock& reset) {
  const auto keys = [](const Record& one) { return one.done.size() + older_keys(one).size(); };
  Change change = forget_done(base, key, as.op, as.now);
  if (change.next) {
    reset.forgotten.keys = std::max(reset.forgotten.keys, keys(base) - keys(*change.next));
    if (auto schedule = stored_schedule(base); schedule && key.empty()) {
      reset.forgotten.schedule = std::move(schedule);
    }
    reset.forgotten.has_archive |= key_archive(base) != key_archive(*change.next);
    reset.archive = key_archive(*change.next).id;
    reset.mark = {.reset = make_token(as.epoch, base.count), .at = as.now};
  }
  return change;
}

// Returns true if the key's record had it as finished.
Result<bool> reset_in_archive(EngineHandle& handle, const std::string& lock, const std::string& key,
                              const ResetInLock& reset) {
  bool was_done = false;
  const auto change = [&](const Record& base, const ReleaseSpec& as) {
    was_done = was_done || archived_key(base).is_done();
    return raise_archived_key(base, reset.mark, as.op);
  };
  TRY(write_records(handle, {{archived_key_name(lock, reset.archive, job_key_hash(key)), change}}));
  // A migration that began in the meantime may have copied the record before this write.
  TRY_ASSIGN(const auto record, handle.run<Record>([&](Engine& engine, auto done) {
    return start_read(engine, lock, kKeyRecordLimit, std::move(done));
  }));
  const std::string archive = key_archive(record).id;
  if (is_state_in_transit(record) || (!archive.empty() && archive != reset.archive)) {
    return fail(Errc::outcome_unknown, "the lock was migrated at the same time");
  }
  return was_done;
}

}  // namespace

OperationHandle start_archive_lookup(Engine& engine, const std::string& lock, const std::string& id,
                                     const std::string& key, TimeLimit limit,
                                     Completion<bool> done) {
  const auto on_read = [done = std::move(done)](const Result<Record>& record) {
    if (!record) {
      done(std::unexpected(record.error()));
    } else if (record->gate.state != GateState::open) {  // Version 0.8.0 moves it like a lock.
      done(std::unexpected(migrating_keys_error(record->gate)));
    } else {
      done(archived_key(*record).is_done());
    }
  };
  return start_patient_read(engine, archived_key_name(lock, id, job_key_hash(key)), limit, on_read);
}

RecordWrite archived_key_write(std::string name, const ArchivedKey& key) {
  return {std::move(name), [key](const Record& base, const ReleaseSpec& as) {
            return raise_archived_key(base, key, as.op);
          }};
}

OperationHandle start_record_writes(Engine& engine, std::vector<RecordWrite> writes,
                                    Completion<void> done) {
  return start_operation<RecordWrites>(engine, std::move(writes), std::move(done));
}

Result<void> write_records(EngineHandle& handle, std::vector<RecordWrite> writes) {
  return handle.run<void>([&](Engine& engine, auto done) {
    return start_record_writes(engine, std::move(writes), std::move(done));
  });
}

Result<ForgottenJobs> reset_finished_keys(EngineHandle& handle, const std::string& lock,
                                          const std::string& key) {
  ResetInLock reset;
  const Alter alter{
      .change = [&](const Record& base,
                    const ReleaseSpec& as) { return reset_in_lock(base, as, key, reset); },
      .opens = true};
  TRY_ASSIGN(const auto outcome, handle.run<AmendOutcome>([&](Engine& engine, auto done) {
    return start_amend_if_used(engine, lock, alter, std::move(done));
  }));
  if (const auto* declined = std::get_if<NotAmended>(&outcome)) {
    if (declined->declined == Declined::used_up) {
      return fail(Errc::bad_argument,
                  "cannot reset " + key + ", because all due times up to " +
                      due_key(key_archive(declined->record).done_until.value_or(DueTime())) +
                      " count as done | run the command without this key, as in dex-lock run " +
                      lock + " -- COMMAND");
    }
    return declined->declined == Declined::not_held
               ? Result<ForgottenJobs>(reset.forgotten)
               : std::unexpected(declined_write_error(*declined));
  }
  if (!reset.archive.empty()) {
    const auto was_done = reset_in_archive(handle, lock, key, reset);
    if (!was_done) {
      const Errc code = was_done.error().code;
      return fail(code == Errc::no_quorum ? Errc::outcome_unknown : code,
                  "the job may still count as done, so reset it again | " + was_done.error().text);
    }
    reset.forgotten.keys = *was_done ? 1 : reset.forgotten.keys;
  }
  return reset.forgotten;
}

}  // namespace dexlock
