#include "store/lmdb_env.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <lmdb.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>

#include "os/platform/abilities.hpp"
#include "os/platform/files.hpp"
#include "store/unusable_store.hpp"

namespace dexlock {
namespace {

constexpr MDB_dbi kMainDb =
    1;  // what mdb_dbi_open answers for the unnamed database; checked at open
constexpr char kOwnMark = '\0';
// What one transaction of ours can need at most, with pages of 4 KB: the texts of a whole batch
// (EmbeddedStore::kItemsMax) or of a batch, their checksums, the branches above them, and the
// list of free pages.
constexpr std::size_t kRoomBytes = std::size_t{24} << 20U;
constexpr std::size_t kRoomPages = kRoomBytes / 4096;
constexpr unsigned kReadersMax =
    1022;  // processes that may have the store open and read without the write lock
constexpr unsigned kWritesPerReaderCheck = 1024;
constexpr std::size_t kMapGrain = std::size_t{1} << 20U;

// As much as that many readers need.
constexpr off_t kLockFileBytes = off_t{72} * 1024;

// LMDB writes the table of readers through a map: where the disk is full that would be the end of
// the process. So the file gets its space first, if it is a new one.
Result<void> reserve_lock_file(const std::filesystem::path& file) {
  struct stat status {};
  if (::stat(file.c_str(), &status) == 0 && status.st_size > 0) {
    return {};  // opening and closing it here would end locks of this process
  }
  const UniqueFd fd(::open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  const int error = fd.get() < 0 ? errno : reserve_space(fd.get(), 0, kLockFileBytes);
  if (error == 0 || (error != ENOSPC && error != EDQUOT)) {
    return {};  // what else is wrong LMDB tells
  }
  ::unlink(file.c_str());
  return fail(Errc::store_full, file.native() + ": the disk is full; free up some space");
}

std::size_t rounded_up(std::size_t bytes) {
  return (bytes + kMapGrain - 1) / kMapGrain * kMapGrain;
}

// A promise may stay unsynced only if the loss of that write would be noticed.
bool syncs_commits(LmdbEnv::Sync sync) {
  return sync != LmdbEnv::Sync::never || !abilities().reports_lost_writes;
}

std::string own_key(std::string_view name) { return std::string(1, kOwnMark).append(name); }

}  // namespace

LmdbEnv::LmdbEnv(Options options, MDB_env* env)
    : options_(std::move(options)), data_file_(options_.directory / "data.mdb"), env_(env) {}

LmdbEnv::~LmdbEnv() {
  if (reader_ != nullptr) {
    mdb_txn_abort(reader_);
  }
  mdb_env_close(env_);
}

Result<std::unique_ptr<LmdbEnv>> LmdbEnv::open(Options options) {
  if (auto sound = check_pages(options.directory / "data.mdb", options.check); !sound) {
    return std::unexpected(sound.error());
  }
  MDB_env* raw = nullptr;
  if (mdb_env_create(&raw) != MDB_SUCCESS) {
    return fail(Errc::io, "out of memory while opening a store");
  }
  std::unique_ptr<LmdbEnv> env(new LmdbEnv(std::move(options), raw));
  mdb_env_set_maxreaders(raw, kReadersMax);
  mdb_env_set_mapsize(raw, rounded_up(std::max(env->options_.map_bytes, kRoomBytes)));
  const unsigned flags = MDB_NOTLS | (syncs_commits(env->options_.sync) ? 0U : MDB_NOSYNC) |
                         (env->options_.sealed ? MDB_RDONLY | MDB_NOLOCK : 0U);
  const auto reserved = env->options_.sealed
                            ? Result<void>()
                            : reserve_lock_file(env->options_.directory / "lock.mdb");
  if (!reserved) {
    return std::unexpected(reserved.error());
  }
  const int code = mdb_env_open(raw, env->options_.directory.c_str(), flags, 0600);
  if (code != MDB_SUCCESS) {
    // EINVAL: the file is too short to have a header.
    return std::unexpected(env->error_of("cannot open it", code == EINVAL ? MDB_INVALID : code));
  }
  if (auto done = env->finish_open(); !done) {
    return std::unexpected(done.error());
  }
  return env;
}

Result<void> LmdbEnv::finish_open() {
  int fd = -1;
  mdb_env_get_fd(env_, &fd);
  ::fcntl(fd, F_SETFD, FD_CLOEXEC);  // the only one that LMDB leaves open over exec
  const auto opened = identity_of(fd);
  if (!opened) {
    return std::unexpected(os_error(data_file_, "cannot stat it", opened.error()));
  }
  identity_ = *opened;
  drop_dead_readers();
  // With a place reserved now, reading never takes LMDB's lock on the table of readers. No place
  // (too many readers, or a process of another container has our pid): reading is done under the
  // write lock then.
  if (mdb_txn_begin(env_, nullptr, MDB_RDONLY, &reader_) != MDB_SUCCESS) {
    reader_ = nullptr;
    return {};
  }
  MDB_dbi dbi = 0;
  const int code = mdb_dbi_open(reader_, nullptr, 0, &dbi);
  mdb_txn_reset(reader_);
  if (code != MDB_SUCCESS || dbi != kMainDb) {
    return std::unexpected(error_of("cannot open it", code == 0 ? MDB_INVALID : code));
  }
  return {};
}

// After a commit by a released program, the checksums are updated first. On a full disk that is put
// off, so that the store can still be read.
Result<LmdbEnv::Txn> LmdbEnv::begin_write() {
  std::string next;
  for (;;) {
    auto txn = begin_write_as_is();
    if (!txn || txn->entries_.is_current()) {
      return txn;
    }
    if (const int code = txn->entries_.update_checksums(next); code != MDB_SUCCESS) {
      return std::unexpected(error_of("cannot add checksums to it", code));
    }
    if (const auto done = txn->commit(); !done) {
      return done.error().code == Errc::store_full ? begin_write_as_is()
                                                   : std::unexpected(done.error());
    }
  }
}

Result<LmdbEnv::Txn> LmdbEnv::begin_write_as_is() {
  if (failed_) {
    return std::unexpected(error_of("cannot write to it", MDB_PANIC));
  }
  if (++writes_ % kWritesPerReaderCheck == 0) {
    drop_dead_readers();
  }
  if (auto room = make_room(); !room) {
    return std::unexpected(room.error());
  }
  MDB_txn* txn = nullptr;
  const int code = mdb_txn_begin(env_, nullptr, 0, &txn);
  if (code != MDB_SUCCESS) {
    if (code == MDB_PANIC) {
      failed_ = true;
    }
    return std::unexpected(error_of("cannot start a write transaction", code));
  }
  MDB_dbi dbi = 0;
  mdb_dbi_open(txn, nullptr, 0, &dbi);  // cannot fail for the unnamed one
  return Txn(*this, txn, mdb_txn_id(txn) - 1, {});
}

std::optional<LmdbEnv::Txn> LmdbEnv::snapshot() {
  std::unique_lock reader(reader_mutex_);
  // Refused if the file has outgrown our map: growing it takes the write lock.
  if (reader_ == nullptr || mdb_txn_renew(reader_) != MDB_SUCCESS) {
    return std::nullopt;
  }
  return Txn(*this, reader_, mdb_txn_id(reader_), std::move(reader));
}

Result<LmdbEnv::Txn> LmdbEnv::begin_read() {
  if (failed_) {
    return std::unexpected(error_of("cannot read it", MDB_PANIC));
  }
  if (auto room = make_room(); !room) {
    return std::unexpected(room.error());
  }
  MDB_txn* txn = nullptr;
  const int code = mdb_txn_begin(env_, nullptr, MDB_RDONLY, &txn);
  if (code != MDB_SUCCESS) {
    return std::unexpected(error_of("cannot read it", code));
  }
  return Txn(*this, txn, mdb_txn_id(txn), {});
}

// Pages that were changed are written to new places, of which at worst all lie behind the end. What
// is given back there before the commit is never written: were the file not longer already, it
// would seem to be cut off.
bool LmdbEnv::reserve() {
  drop_dead_readers();  // begin_write() counts transactions, and this one has many changes
  MDB_envinfo info{};
  MDB_stat stat{};
  mdb_env_info(env_, &info);
  mdb_env_stat(env_, &stat);
  constexpr std::size_t kGrain = std::size_t{1} << 20U;
  // The checksums of the texts are on other pages, of which a small store has only a few.
  const std::size_t pages = kReservedPuts + std::min(kReservedPuts, stat.ms_leaf_pages);
  const std::size_t most = pages * stat.ms_psize + 2 * kReservedBytes;
  const std::size_t end = (info.me_last_pgno + 1) * stat.ms_psize;
  if (end + most <= reserved_) {
    return true;
  }
  int fd = -1;
  mdb_env_get_fd(env_, &fd);
  if (reserve_space(fd, static_cast<off_t>(end), static_cast<off_t>(most + kGrain)) != 0) {
    return false;
  }
  reserved_ = end + most + kGrain;
  return true;
}

std::size_t LmdbEnv::last_commit() const {
  MDB_envinfo info{};
  mdb_env_info(env_, &info);
  return info.me_last_txnid;
}

LmdbEnv::Space LmdbEnv::space() const {
  MDB_envinfo info{};
  MDB_stat stat{};
  mdb_env_info(env_, &info);
  mdb_env_stat(env_, &stat);
  return {
      .live = (stat.ms_branch_pages + stat.ms_leaf_pages + stat.ms_overflow_pages) * stat.ms_psize,
      .taken = (info.me_last_pgno + 1) * stat.ms_psize};
}

// By the places that readers have: each process reserves one when it opens the environment.
bool LmdbEnv::is_shared() {
  bool shared = reader_ == nullptr;
  const auto look = [](const char* line, void* found) {  // "PID THREAD TXN", below a headline
    const long pid = std::strtol(line, nullptr, 10);
    *static_cast<bool*>(found) |= pid != 0 && pid != ::getpid();
    return 0;
  };
  mdb_reader_list(env_, look, &shared);
  return shared;
}

void LmdbEnv::drop_dead_readers() {
  int dropped = 0;
  mdb_reader_check(env_, &dropped);
}

// Grows the map ahead of need, so that no transaction finds it full half-way, and follows the
// growth by other processes. Only address space is taken.
Result<void> LmdbEnv::make_room() {
  MDB_envinfo info{};
  MDB_stat stat{};
  mdb_env_info(env_, &info);
  mdb_env_stat(env_, &stat);
  const std::size_t need = (info.me_last_pgno + 1 + kRoomPages) * stat.ms_psize;
  if (need <= info.me_mapsize) {
    return {};
  }
  const std::scoped_lock no_reader(reader_mutex_);
  const int code = mdb_env_set_mapsize(env_, rounded_up(std::max(need, 2 * info.me_mapsize)));
  if (code != MDB_SUCCESS) {
    failed_ = true;  // the old map is gone as well
    mdb_txn_abort(reader_);
    reader_ = nullptr;
    return std::unexpected(error_of("cannot grow its memory map (raise ulimit -v)", code));
  }
  return {};
}

bool LmdbEnv::lost_writes() {
  int fd = -1;
  mdb_env_get_fd(env_, &fd);
  if (has_lost_writes(fd)) {
    lost_writes_ = true;
  }
  return lost_writes_;
}

// LMDB gives itself up when the page that makes a commit valid could not be written.
bool LmdbEnv::is_dead() {
  MDB_txn* txn = nullptr;
  const int code = mdb_txn_begin(env_, nullptr, 0, &txn);
  if (code == MDB_SUCCESS) {
    mdb_txn_abort(txn);
  }
  return code == MDB_PANIC;
}

// Tries a page behind all that are in use, where the next commit will write anyway.
bool LmdbEnv::cannot_extend() {
  MDB_envinfo info{};
  MDB_stat stat{};
  mdb_env_info(env_, &info);
  mdb_env_stat(env_, &stat);
  struct ::stat file {};
  int fd = -1;
  mdb_env_get_fd(env_, &fd);
  if (::fstat(fd, &file) != 0) {
    return false;
  }
  const std::string page(stat.ms_psize, '\0');
  const auto in_use = static_cast<off_t>((info.me_last_pgno + 1) * stat.ms_psize);
  const ssize_t wrote = ::pwrite(fd, page.data(), page.size(), std::max(in_use, file.st_size));
  return wrote != static_cast<ssize_t>(page.size()) &&
         (wrote >= 0 || errno == ENOSPC || errno == EDQUOT || errno == EFBIG);
}

Error LmdbEnv::error_of(std::string_view action, int code) const {
  const auto with = [&](Errc errc, std::string_view what) {
    return Error{errc, fmt::format("{}: {}: {}", data_file_.native(), action, what)};
  };
  switch (code) {
    case MDB_MAP_FULL:
      return with(Errc::store_full,
                  "the store has reached its maximum size; use fewer or shorter lock names");
    case MDB_PANIC:
      return with(Errc::io,
                  "an earlier sync or write in this process failed; check the disk and the kernel "
                  "log, then restart the process");
    case MDB_READERS_FULL:
      return with(Errc::store_busy, "too many processes have it open; try again");
    default:
      break;
  }
  if (code > 0) {
    return os_error(data_file_, action, code);
  }
  return with(Errc::store_damaged, unusable_store(mdb_strerror(code)).error().text);
}

LmdbEnv::Txn::Txn(Txn&& other) noexcept
    : env_(other.env_),
      txn_(std::exchange(other.txn_, nullptr)),
      entries_(std::move(other.entries_)),
      reader_(std::move(other.reader_)),
      puts_(other.puts_),
      table_(other.table_) {}

LmdbEnv::Txn::~Txn() {
  if (txn_ == nullptr) {
    return;
  }
  if (reader_.owns_lock()) {
    mdb_txn_reset(txn_);
  } else {
    mdb_txn_abort(txn_);
  }
}

Result<std::optional<std::string>> LmdbEnv::Txn::get_raw(std::string_view key) {
  std::string_view text;
  const int code = entries_.get(key, text);
  if (code == MDB_NOTFOUND) {
    return std::nullopt;
  }
  if (code != MDB_SUCCESS) {
    return std::unexpected(env_->error_of("cannot read it", code));
  }
  after_get(text);
  return std::string(text);
}

// Losing an unsynced environment is always safe, so a damaged one is replaced as after a reboot.
void LmdbEnv::Txn::after_get(std::string_view text) {
  if (text == kDamagedText && env_->options_.sync == Sync::never) {
    env_->discard();
  }
}

Result<void> LmdbEnv::Txn::put_raw(std::string_view key, std::string_view text) {
  // A batch has its changes in the log, so LMDB does not need them yet.
  return after_put(puts_ != nullptr ? entries_.put_later(key, text) : entries_.put(key, text), key,
                   text);
}

Result<void> LmdbEnv::Txn::after_put(int code, std::string_view key, std::string_view text) {
  if (code != MDB_SUCCESS) {
    return std::unexpected(env_->error_of("cannot write to it", code));
  }
  if (puts_ != nullptr) {
    note_put(*puts_, table_, key, text);
  }
  return {};
}

void LmdbEnv::Txn::note_puts(std::string& puts, Table table) {
  puts_ = &puts;
  table_ = table;
}

Result<void> LmdbEnv::Txn::redo(std::string_view noted_key, std::string_view text) {
  return put_raw(noted_key, text);
}

Result<std::optional<std::string>> LmdbEnv::Txn::get(std::string_view key) { return get_raw(key); }

Result<std::optional<std::string>> LmdbEnv::Txn::get_own(std::string_view name) {
  auto text = get_raw(own_key(name));
  if (text && *text == kDamagedText) {
    return unusable_store(fmt::format("{} is damaged: entry \"{}\" has a bad checksum",
                                      env_->data_file_.native(), name));
  }
  return text;
}

Result<void> LmdbEnv::Txn::put(std::string_view key, std::string_view text) {
  return put_raw(key, text);
}

Result<void> LmdbEnv::Txn::put_own(std::string_view name, std::string_view text) {
  return put_raw(own_key(name), text);
}

Result<void> LmdbEnv::Txn::erase(std::string_view key) {
  const int code = entries_.erase(key);
  return code == MDB_SUCCESS ? Result<void>()
                             : std::unexpected(env_->error_of("cannot write to it", code));
}

Result<void> LmdbEnv::Txn::erase_own(std::string_view name) { return erase(own_key(name)); }

Result<void> LmdbEnv::Txn::copy_from(Txn& source) {
  const int code = entries_.copy_from(source.entries_);
  return code == MDB_SUCCESS ? Result<void>()
                             : std::unexpected(env_->error_of("cannot copy the locks to it", code));
}

std::size_t LmdbEnv::Txn::bytes_for_copy() const { return env_->space().live + 2 * kRoomBytes; }

Result<LmdbEnv::Txn::Cursor> LmdbEnv::Txn::cursor() {
  std::optional<CheckedTable::Cursor> opened;
  if (const int code = entries_.open_cursor(opened); code != MDB_SUCCESS) {
    return std::unexpected(env_->error_of("cannot read it", code));
  }
  return Cursor(*this, std::move(*opened));
}

Result<std::string_view> LmdbEnv::Txn::Cursor::find(std::string_view key) {
  std::string_view text;
  const int code = cursor_.find(key, text);
  if (code != MDB_SUCCESS && code != MDB_NOTFOUND) {
    return std::unexpected(txn_->env_->error_of("cannot read it", code));
  }
  txn_->after_get(text);
  return text;
}

Result<void> LmdbEnv::Txn::Cursor::replace(std::string_view key, std::string_view text) {
  return txn_->after_put(cursor_.replace(key, text), key, text);
}

Result<void> LmdbEnv::Txn::walk(
    const std::function<void(std::string_view key, std::string_view text)>& each) {
  return walk_after({}, [&](std::string_view key, std::string_view text) {
    each(key, text);
    return true;
  });
}

Result<void> LmdbEnv::Txn::walk_after(
    std::string_view after,
    const std::function<bool(std::string_view key, std::string_view text)>& each) {
  const int code = entries_.walk_after(after, [&](std::string_view key, std::string_view text) {
    after_get(text);
    return each(key, text);
  });
  if (code != MDB_SUCCESS) {
    return std::unexpected(env_->error_of("cannot read it", code));
  }
  return {};
}

Result<void> LmdbEnv::Txn::commit() {
  if (const int stamped = entries_.stamp(); stamped != MDB_SUCCESS) {
    return std::unexpected(env_->error_of("cannot write to it", stamped));
  }
  int code = mdb_txn_commit(std::exchange(txn_, nullptr));
  const bool is_written = code == MDB_SUCCESS;
  if (is_written) {
    int fd = -1;
    mdb_env_get_fd(env_->env_, &fd);
    if (env_->options_.sync == Sync::never || flush_drive_cache(fd)) {
      return {};
    }
    code = errno;
  }
  const bool header_in_doubt = is_written || env_->is_dead();
  if (code == EIO && !header_in_doubt && env_->cannot_extend()) {
    code = ENOSPC;  // LMDB's word for a write that found room for a part only
  }
  Error error = env_->error_of("cannot commit the transaction", code);
  if (header_in_doubt || error.code != Errc::store_full) {
    // A failed sync must not be tried again: the system may have dropped the pages.
    env_->failed_ = true;
    error.code = Errc::io;
    error.text +=
        "; the change may or may not have been saved, and this process will not use the store "
        "again";
  }
  return std::unexpected(std::move(error));
}

}  // namespace dexlock
