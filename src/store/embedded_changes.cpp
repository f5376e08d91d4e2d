// How an embedded store is changed: one by one, in batches, and what killed processes
// have left of theirs.
#include <fmt/format.h>

#include <utility>

#include "base/fields.hpp"
#include "base/invariant.hpp"
#include "base/try.hpp"
#include "protocol/record/change.hpp"
#include "store/embedded_store.hpp"
#include "store/sequence.hpp"

namespace dexlock {
namespace {

// Who reads without the write lock, or has seldom something to change, would wait for it otherwise.
constexpr std::chrono::milliseconds kUnusedMax{100};

// In this order: killed in between, the log is still known to hold what the volatile table lacks.
Result<void> commit_both(LmdbEnv::Txn& records, LmdbEnv::Txn& soft, std::uint64_t checkpoint) {
  return sequence([&] { return commit_checkpoint(records, checkpoint + 1); },
                  [&] { return soft.commit(); });
}

// A synced table stays in use after a remount. Log entries that came back then would overwrite its
// newer heartbeats.
void sync_cleared_log(const RedoLog& log, SoftTable& table) {
  if (table.is_synced() && !log.sync()) {
    table.env().discard();
  }
}

}  // namespace

// What is kept is given back first, so that nobody sees less than was told.
Result<Writing> EmbeddedStore::begin() {
  if (auto done = let_go(); !done) {
    return std::unexpected(done.error());
  }
  // Once more after what a killed process has left was brought in: the next one may be killed, too.
  for (;;) {
    auto writing = begin_in_turn();
    const auto found = writing ? recover(*writing) : std::unexpected(writing.error());
    if (!found) {
      return std::unexpected(found.error());
    }
    if (!*found) {
      return writing;
    }
  }
}

Result<Writing> EmbeddedStore::begin_in_turn() {
  if (auto may = usable(); !may) {
    return std::unexpected(may.error());
  }
  auto taken = write_lock_->take(options_.lock_wait);
  if (!taken) {
    return std::unexpected(taken.error());
  }
  if (auto there = still_there(); !there) {
    return std::unexpected(there.error());
  }
  auto current = SoftTable::current(*records_, place(), table());
  if (!current) {
    return std::unexpected(current.error());
  }
  {
    const MutexLock lock(table_mutex_);
    table_ = *current;
  }
  auto records = records_->begin_write();
  if (!records) {
    return std::unexpected(records.error());
  }
  auto soft = (*current)->env().begin_write();
  if (!soft) {
    return std::unexpected(soft.error());
  }
  return Writing{.lock = std::move(*taken),
                 .table = std::move(*current),
                 .records = std::move(*records),
                 .soft = std::move(*soft)};
}

std::shared_ptr<RedoLog> EmbeddedStore::log() const {
  const MutexLock lock(table_mutex_);
  return log_;
}

// Opens the log as soon as there is one; the checkpoint of the records if so.
Result<std::optional<std::uint64_t>> EmbeddedStore::find_log(LmdbEnv::Txn& records) {
  auto checkpoint = checkpoint_of(records);
  if (checkpoint && *checkpoint && !log()) {
    auto opened = RedoLog::open(directory_.log());
    if (!opened) {
      return std::unexpected(opened.error());
    }
    const MutexLock lock(table_mutex_);
    log_ = std::move(*opened);
  }
  return checkpoint;
}

// True if there was something: it is committed now, and the transactions with it.
Result<bool> EmbeddedStore::recover(Writing& writing) {
  const auto checkpoint = find_log(writing.records);
  if (!checkpoint || !*checkpoint) {
    return checkpoint ? Result<bool>(false) : std::unexpected(checkpoint.error());
  }
  const auto log = this->log();
  if (log->empty()) {
    return false;
  }
  const auto missing = log->replay(
      **checkpoint, writing.table->id(),
      [&](Table table, std::string_view key, std::string_view text) {
        return (table == Table::records ? writing.records : writing.soft).redo(key, text);
      });
  if (!missing) {
    return std::unexpected(missing.error());
  }
  if (*missing == RedoLog::Replayed::soft_table_incomplete) {
    writing.table->env().discard();
    return true;
  }
  // In a checkpoint that has passed only the volatile table can lack something.
  const bool changed = *missing == RedoLog::Replayed::records_changed;
  const auto done =
      changed ? commit_both(writing.records, writing.soft, **checkpoint) : writing.soft.commit();
  if (!done) {
    return std::unexpected(done.error());
  }
  log->clear(**checkpoint + (changed ? 1 : 0));
  sync_cleared_log(*log, *writing.table);
  if (!log->empty()) {
    return fail(Errc::io, fmt::format("cannot write to {}; check the disk and the kernel log",
                                      log->path().native()));
  }
  return true;
}

// Makes the log, unless there is one. The format is looked at each time: an older program may have
// been let in since. False: one may have the store open now, and would not look at a log.
Result<bool> EmbeddedStore::keep_log() {
  if (!directory_.has_log() && records_->is_shared()) {
    return false;
  }
  auto txn = records_->begin_write();
  const auto checkpoint = txn ? checkpoint_of(*txn) : std::unexpected(txn.error());
  if (!checkpoint) {
    return std::unexpected(checkpoint.error());
  }
  const auto done =
      sequence([&] { return directory_.add_log(); },
               [&] { return *checkpoint ? Result<void>() : commit_checkpoint(*txn, 1); });
  return done ? Result<bool>(true) : std::unexpected(done.error());
}

// A server replays the log before it listens, so that it does not start with a damaged log.
Result<void> EmbeddedStore::start_logging() {
  const auto writing = begin();
  if (!writing) {
    return std::unexpected(writing.error());
  }
  return log()->note_start();
}

// Begins a batch, unless there is one; none where the disk has no room for it.
Result<void> EmbeddedStore::begin_batch() {
  if (batch_ && (batch_->texts + 2 * kItemsMax > LmdbEnv::kReservedPuts ||
                 batch_->bytes > LmdbEnv::kReservedBytes || write_lock_->awaited() ||
                 !batch_->writing.table->still_there())) {
    if (auto done = let_go(); !done) {
      return done;
    }
  }
  if (batch_) {
    return {};
  }
  auto writing = begin();
  if (!writing) {
    return std::unexpected(writing.error());
  }
  if (!records_->reserve() || !writing->table->env().reserve()) {
    return {};
  }
  const auto generation = generation_of(writing->records, writing->table->id());
  const auto checkpoint =
      generation ? checkpoint_of(writing->records) : std::unexpected(generation.error());
  if (!checkpoint) {
    return std::unexpected(checkpoint.error());
  }
  INVARIANT(checkpoint->has_value());
  log()->begin(**checkpoint, writing->table->id());
  batch_.reset(new WriteBatch{.writing = std::move(*writing),
                              .generation = *generation,
                              .checkpoint = **checkpoint,
                              .puts = {},
                              .parsed = std::exchange(parsed_, {}),
                              .used = {}});
  if (batch_->parsed.origin != origin_of(*batch_->writing.table)) {
    batch_->parsed = {};
  }
  batch_->parsed.begin_batch();
  batch_->writing.records.note_puts(batch_->puts, Table::records);
  batch_->writing.soft.note_puts(batch_->puts, Table::soft);
  return {};
}

// After an error the write lock has ended, and what was not logged with it; the rest is in the log.
Result<void> EmbeddedStore::change_kept(
    const std::function<Result<void>(WriteBatch&, Changed&)>& make) {
  const auto log = this->log();
  auto kept = std::exchange(batch_, nullptr);
  INVARIANT(kept->thread == std::this_thread::get_id());
  kept->puts.clear();
  Changed changed;
  if (auto done = make(*kept, changed); !done) {
    return done;
  }
  kept->used = std::chrono::steady_clock::now();
  kept->durable |= changed.durable;
  if (changed.durable || changed.soft) {
    kept->texts += changed.texts;
    kept->bytes += kept->puts.size();
    if (!log->has_room_for(kept->puts.size())) {
      batch_ = std::move(kept);
      return sequence([&] { return let_go(); }, [&] { return still_there(); });
    }
    if (auto done = log->append(kept->puts, changed.durable || kept->writing.table->is_synced());
        !done) {
      if (done.error().code != Errc::store_full) {
        records_->give_up();  // the system may have dropped what it could not write
      }
      return done;
    }
  }
  batch_ = std::move(kept);
  return sequence(
      [&] { return directory_.still_there(log->path(), log->identity()); },
      [&] { return directory_.still_there(records_->data_file(), records_->identity()); });
}

// Brings what was changed in a batch into the tables, and ends it. Where that fails, the log
// has it still, for whoever is next.
Result<void> EmbeddedStore::let_go() {
  const auto kept = std::exchange(batch_, nullptr);
  if (!kept) {
    return {};
  }
  INVARIANT(kept->thread == std::this_thread::get_id());
  if (kept->bytes == 0) {
    parsed_ = std::move(kept->parsed);
    parsed_.origin = origin_of(*kept->writing.table);
    return {};
  }
  auto& [lock, table, records, soft] = kept->writing;
  if (auto done = kept->durable ? commit_both(records, soft, kept->checkpoint) : soft.commit();
      !done) {
    return done;
  }
  log()->clear(kept->checkpoint + (kept->durable ? 1 : 0));
  sync_cleared_log(*log(), *table);
  parsed_ = std::move(kept->parsed);
  parsed_.origin = origin_of(*table);
  return {};
}

ParsedCells::Origin EmbeddedStore::origin_of(SoftTable& table) const {
  return {table.id(), records_->last_commit(), table.env().last_commit()};
}

bool EmbeddedStore::rest() {
  if (batch_ &&
      (write_lock_->awaited() || std::chrono::steady_clock::now() - batch_->used >= kUnusedMax)) {
    static_cast<void>(let_go());  // the next change tells what is wrong
  }
  return batch_ != nullptr;
}

Result<void> EmbeddedStore::write_with(const Writer& writer) {
  TRY_ASSIGN(auto writing, begin());
  Changed changed;
  TRY(writer(tables_of(writing), changed));
  return finish(writing, changed.durable, changed.soft);
}

Result<bool> EmbeddedStore::write_in_batch(const CellWriter& writer) {
  if (keeps_lock_) {
    TRY(begin_batch());
  }
  if (!batch_) {
    return false;
  }
  TRY(change_kept([&](WriteBatch& batch, Changed& changed) {
    return writer(tables_of(batch.writing), batch.generation, &batch.parsed, changed);
  }));
  return true;
}

Result<void> EmbeddedStore::edit_soft(std::span<const std::string_view> keys,
                                      const SoftEdit& edit) {
  INVARIANT(keys.size() <= kItemsMax);
  if (auto ready = keeps_lock_ ? begin_batch() : Result<void>(); !ready || !batch_) {
    return ready;
  }
  return change_kept([&](WriteBatch& batch, Changed& changed) -> Result<void> {
    auto records = batch.writing.records.cursor();
    auto table = records ? batch.writing.soft.cursor() : std::unexpected(records.error());
    if (!table) {
      return std::unexpected(table.error());
    }
    for (std::size_t number = 0; number < keys.size(); ++number) {
      const std::string_view key = keys[number];
      const auto durable = records->find(key);
      const auto soft = durable && !durable->empty() ? table->find(key) : durable;
      if (!soft) {
        return std::unexpected(soft.error());
      }
      const std::string_view next = soft->empty() ? "" : edit(number, *durable, *soft);
      if (next.empty()) {
        continue;
      }
      batch.parsed.keep(key, nullptr);
      changed.soft = true;
      ++changed.texts;
      if (auto done = table->replace(key, next); !done) {
        return done;
      }
    }
    return {};
  });
}

// First what is durable: killed between the two commits, the table still has all that was ever
// acknowledged, and what it lacks was not. The other way round a heartbeat could be forgotten under
// a standing id, and an unsynced promise without a note that there is one.
Result<void> EmbeddedStore::finish(Writing& writing, bool durable, bool soft) {
  if (durable) {
    if (auto done = writing.records.commit(); !done) {
      return done;
    }
  }
  if (soft) {
    if (auto done = writing.soft.commit(); !done) {
      return done;
    }
  }
  if (auto there = still_there(); !there) {
    return there;
  }
  if (!writing.table->still_there()) {
    return fail(Errc::store_busy,
                fmt::format("{} was removed or damaged while a lock was being updated; try again",
                            writing.table->env().data_file().native()));
  }
  return {};
}

}  // namespace dexlock
