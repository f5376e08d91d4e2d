#include "store/embedded_store.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>

#include "base/fields.hpp"
#include "base/invariant.hpp"
#include "base/try.hpp"
#include "os/platform/machine.hpp"
#include "os/platform/mounts.hpp"
#include "os/wall_time.hpp"
#include "store/machine_facts.hpp"
#include "store/open_stores.hpp"
#include "store/sequence.hpp"
#include "store/store_check.hpp"
#include "store/unusable_store.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kReplacementsName = "replacements";
constexpr std::string_view kTriedName = "tried";  // written by try_commit(), read by nobody
// As much as any record: where this fits, what clients ask for does.
constexpr std::size_t kTriedBytes = std::size_t{16} * 1024;
// A change takes about a millisecond. Nobody's end waits for a process that was stopped in one.
constexpr std::chrono::milliseconds kClosingWaitMax{200};

}  // namespace

EmbeddedStore::EmbeddedStore(Options options, StoreDirectory directory)
    : options_(std::move(options)),
      directory_(std::move(directory)),
      machine_boot_(machine_boot_id()),
      pid_(::getpid()) {}

// With LMDB 0.9.26 to 0.9.31 the last process that closes an environment destroys its locks, and
// one that is just opening it would find none. So closing, as opening, is done under the write
// lock.
EmbeddedStore::~EmbeddedStore() {
  if (records_ != nullptr) {
    batch_.reset();
    const auto lock = write_lock_->take(std::min(options_.lock_wait, kClosingWaitMax));
    if (const auto kept = log(); lock && kept && keeps_lock_ && still_there()) {
      kept->note_clean_stop();
    }
    table_.reset();
    records_.reset();
  }
}

Result<std::shared_ptr<EmbeddedStore>> EmbeddedStore::open(Options options) {
  for (bool again = false;; again = true) {
    auto directory = StoreDirectory::open_or_create(options.path);
    if (!directory) {
      return std::unexpected(directory.error());
    }
    const FileIdentity records = directory->records_identity();
    auto store = OpenStores::of_this_process().get(
        records, options.lock_wait, [&] { return open_anew(options, std::move(*directory)); });
    if (store || store.error().code != Errc::store_gone || again) {
      return store;  // else its records were sealed meanwhile
    }
  }
}

Result<std::shared_ptr<Storage>> EmbeddedStore::open_again() const {
  // Else a blank store would be made in its place, or a copy taken for what has followed.
  const auto replaced = [&](const std::filesystem::path& away) {
    return directory_.still_there(away / "data.mdb", records_->identity());
  };
  TRY(directory_.still_there());
  const auto kept = replaced(directory_.dropped()) ? Result<void>() : replaced(directory_.sealed());
  Options options = options_;
  options.path = directory_.path();
  auto next = open(std::move(options));
  // These records may have been deleted after they were replaced.
  const bool is_later = next && (*next)->replacements_ > replacements_;
  return kept || is_later ? next : std::unexpected(kept.error());
}

std::pair<std::string, std::string> EmbeddedStore::replacements_fact() const {
  return {std::string(kReplacementsName), std::to_string(replacements_ + 1)};
}

Result<std::shared_ptr<EmbeddedStore>> EmbeddedStore::open_anew(Options options,
                                                                StoreDirectory directory) {
  std::unique_ptr<EmbeddedStore> store(new EmbeddedStore(std::move(options), std::move(directory)));
  if (auto started = store->start(); !started) {
    return std::unexpected(started.error());
  }
  if (store->keeps_lock_) {
    // On a full disk the server starts anyway, and commits each change without the log.
    const auto logging = store->start_logging();
    store->keeps_lock_ = logging.has_value();
    if (!logging && logging.error().code != Errc::store_full) {
      return std::unexpected(logging.error());
    }
  }
  return std::shared_ptr<EmbeddedStore>(store.release(), [](EmbeddedStore* closed) {
    if (closed->pid_ != ::getpid()) {
      return;  // a forked child: what is mapped and open belongs to the parent, and is left alone
    }
    const FileIdentity records = closed->directory_.records_identity();
    static_cast<void>(closed->let_go());  // where it fails, the log has it
    const bool failed = closed->records_->failed();
    OpenStores::of_this_process().closing(records, failed, [closed] { delete closed; });
  });
}

Result<void> EmbeddedStore::start() {
  if (machine_boot_.empty()) {
    return fail(Errc::bad_config,
                fmt::format("{}: cannot read the kernel's boot ID, which is needed "
                            "to detect reboots; on Linux, mount /proc",
                            directory_.path().native()));
  }
  auto opened = WriteLock::open(directory_.turn());
  if (!opened) {
    return std::unexpected(opened.error());
  }
  write_lock_ = std::move(*opened);
  mount_ = mount_id(directory_.turn());  // The open file keeps the file system mounted.
  const auto held = write_lock_->take(options_.lock_wait);
  if (!held) {
    return std::unexpected(held.error());
  }
  // Others of this process may have open what has taken their place since.
  if (auto same = directory_.still_there(directory_.data_file(), directory_.records_identity());
      !same) {
    return same;
  }
  auto records = LmdbEnv::open(
      {.directory = directory_.records(), .map_bytes = options_.map_bytes, .check = place().check});
  if (!records) {
    return std::unexpected(records.error());
  }
  records_ = std::move(*records);
  if (auto right = look_at_records(); !right) {
    return right;
  }
  auto current = SoftTable::current(*records_, place(), nullptr);
  if (!current) {
    return std::unexpected(current.error());
  }
  {
    const MutexLock lock(table_mutex_);
    table_ = std::move(*current);
  }
  if (options_.keeps_lock) {
    // Where there is no room for a log it goes without.
    const auto kept = keep_log();
    keeps_lock_ = kept.value_or(false);
    if (!kept && kept.error().code != Errc::store_full) {
      return std::unexpected(kept.error());
    }
  }
  return still_there();
}

// Begins to write, though it writes nothing: a place to read in may not be had.
Result<void> EmbeddedStore::look_at_records() {
  auto txn = records_->begin_write();
  const auto incarnation = txn ? txn->get_own(kIncarnationName) : std::unexpected(txn.error());
  if (!incarnation) {
    return std::unexpected(incarnation.error());
  }
  if (*incarnation != directory_.incarnation()) {
    return unusable_store(fmt::format("{} comes from a different store (its ID does not match {})",
                                      records_->data_file().native(),
                                      (directory_.path() / "incarnation").native()));
  }
  TRY_ASSIGN(const auto replacements, txn->get_own(kReplacementsName));
  replacements_ = parse_number(replacements.value_or("0"), kSmallNumberMax).value_or(0);
  const auto log = find_log(*txn);
  return log ? Result<void>() : std::unexpected(log.error());
}

std::string EmbeddedStore::boot() const { return table()->id(); }

std::shared_ptr<SoftTable> EmbeddedStore::table() const {
  const MutexLock lock(table_mutex_);
  return table_;
}

SoftTable::Place EmbeddedStore::place() const {
  return {.store = directory_.path(),
          .machine_boot = machine_boot_,
          .mount = mount_,
          .is_server = options_.keeps_lock,
          .check = options_.keeps_lock ? PageCheck::full : PageCheck::quick};
}

Result<void> EmbeddedStore::usable() const {
  if (pid_ != ::getpid()) {
    return fail(Errc::io, fmt::format("{}: a forked child process cannot use a store that its "
                                      "parent (pid {}) opened; open the store after the fork",
                                      directory_.path().native(), pid_));
  }
  if (records_->failed()) {
    return fail(Errc::io, fmt::format("{}: an earlier sync or write failed; check the disk and the "
                                      "kernel log, then restart the process",
                                      directory_.path().native()));
  }
  return {};
}

Result<void> EmbeddedStore::still_there() const {
  return sequence(
      [&] { return directory_.still_there(); },
      [&] { return directory_.still_there(write_lock_->path(), write_lock_->identity()); },
      [&] { return directory_.still_there(records_->data_file(), records_->identity()); });
}

// False if it takes the write lock to read this time.
Result<bool> EmbeddedStore::read_now(const Reader& reader) {
  if (auto may = usable(); !may) {
    return std::unexpected(may.error());
  }
  const auto log = this->log();
  if (log && !log->empty()) {  // asked first: what is told from now on need not be seen
    return false;
  }
  const auto table = this->table();
  {
    // In this order: the records may tell more than the table. A promise that only the table tells
    // of, beside a record from before it, would be one that was never made on that record.
    auto soft = table->env().snapshot();
    auto records = records_->snapshot();
    if (!records || !soft) {
      return false;
    }
    const auto named = table->named_by(*records, place());
    if (!named || !*named) {
      return named;
    }
    if (!log) {
      const auto checkpoint = checkpoint_of(*records);
      if (!checkpoint || *checkpoint) {
        return checkpoint ? Result<bool>(false) : std::unexpected(checkpoint.error());
      }
    }
    if (auto done = reader({*records, *soft, table->id()}); !done) {
      return std::unexpected(done.error());
    }
  }
  if (auto there = still_there(); !there) {
    return std::unexpected(there.error());
  }
  return table->still_there() && !records_->failed();
}

Result<void> EmbeddedStore::read_with(const Reader& reader) {
  if (batch_) {
    INVARIANT(batch_->thread == std::this_thread::get_id());
    return sequence([&] { return reader(tables_of(batch_->writing)); },
                    [&] { return still_there(); });
  }
  const auto done = read_now(reader);
  if (!done) {
    return std::unexpected(done.error());
  }
  if (*done) {
    return {};
  }
  auto writing = begin();
  if (!writing) {
    return std::unexpected(writing.error());
  }
  return sequence([&] { return reader(tables_of(*writing)); }, [&] { return still_there(); });
}

std::unique_ptr<HoldSlots> EmbeddedStore::open_history() const {
  return hold_slots_in_file(path() / "history");
}

ServerFacts EmbeddedStore::facts() const { return facts_at(path()); }

std::chrono::milliseconds EmbeddedStore::wall_now() const { return wall_time(); }

std::chrono::nanoseconds EmbeddedStore::steady_now() const {
  return std::chrono::steady_clock::now().time_since_epoch();
}

// This takes the same path as a new lock, because the log or either table can be the first to fail.
Result<void> EmbeddedStore::try_commit() {
  const auto put = [filler = std::string(kTriedBytes, '.')](Writing& writing) {
    return sequence([&] { return writing.records.put_own(kTriedName, filler); },
                    [&] { return writing.soft.put_own(kTriedName, filler); });
  };
  if (keeps_lock_) {
    TRY(begin_batch());
  }
  if (batch_) {
    const auto logged = change_kept([&](WriteBatch& batch, Changed& changed) {
      changed.durable = true;
      changed.soft = true;
      ++changed.texts;
      return put(batch.writing);
    });
    TRY(logged);
    TRY(let_go());
    return still_there();
  }
  TRY_ASSIGN(auto writing, begin());
  TRY(put(writing));
  return finish(writing, true, true);
}

Result<void> EmbeddedStore::check() {
  auto writing = begin();
  if (!writing) {
    return std::unexpected(writing.error());
  }
  const auto table = writing->table;
  {
    // The write transactions of `writing` end here, the write lock with them.
    const Writing ended = std::move(*writing);
    StoreDirectory::remove_leftovers(directory_.path());
    SoftTable::remove_others(directory_.path(), table->id());
  }
  return sequence(
      [&] {
        return check_readable(*write_lock_, options_.lock_wait, {records_.get(), &table->env()});
      },
      [&] { return still_there(); });
}

}  // namespace dexlock
