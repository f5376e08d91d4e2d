#include "store/store_directory.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>

#include "base/try.hpp"
#include "os/platform/machine.hpp"
#include "store/lmdb_env.hpp"
#include "store/redo_log.hpp"
#include "store/sequence.hpp"
#include "store/unusable_store.hpp"

namespace dexlock {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kLmdbFormat = "dex-lock lmdb 1";
constexpr std::string_view kLoggedFormat = "dex-lock lmdb 2";
constexpr std::string_view kSealedFormat = "dex-lock lmdb 3";
constexpr std::string_view kPrunedFormat = "dex-lock lmdb 4";
constexpr std::array kFormats{kLmdbFormat, kLoggedFormat, kSealedFormat, kPrunedFormat};
constexpr char kPrunedMark = '+';
constexpr std::string_view kNewMark = ".new-";
constexpr std::string_view kNewRecords = "records.new";
constexpr std::size_t kIdBytes = 12;
constexpr std::size_t kIdDigits = 2 * kIdBytes;
constexpr std::size_t kSmallFileBytesMax = 256;
constexpr std::size_t kIdLineBytes = kIdDigits + 1;
// Creating a store takes milliseconds; nobody is at it any more after this.
constexpr std::chrono::hours kLeftoverAge{1};

// New records cannot be opened without a table for heartbeats, and the old files still occupy the
// disk while that table is created.
constexpr off_t kReopeningBytes = off_t{512} * 1024;

// Occupies disk space until the result is closed. Unlike a query for free space, it honors quotas.
Result<UniqueFd> hold_space(const fs::path& store, off_t bytes) {
  const fs::path file = store / "space.new";
  ::unlink(file.c_str());
  UniqueFd fd(::open(file.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  int error = errno;
  if (fd.get() >= 0) {
    ::unlink(file.c_str());
    error = reserve_space(fd.get(), 0, bytes);
  }
  if (error == ENOSPC || error == EDQUOT) {
    return std::unexpected(os_error(store, "cannot rewrite the store", error));
  }
  return fd;
}

std::unexpected<Error> refuse(Errc code, const fs::path& path, std::string_view why) {
  return fail(code, fmt::format("{}: {}", path.native(), why));
}

// One line of a file, without its end and with nothing in it that would spoil an error text.
std::string line_of(std::string text) {
  text.resize(std::min(text.find('\n'), text.size()));
  std::ranges::replace_if(
      text, [](char c) { return c < 0x20 || c > 0x7e; }, '?');
  return text;
}

std::string incarnation_in(std::string text) {
  std::string id = line_of(std::move(text));
  if (id.ends_with(kPrunedMark)) {
    id.pop_back();
  }
  return id;
}

Result<void> rename_to(const fs::path& from, const fs::path& to) {
  if (::rename(from.c_str(), to.c_str()) != 0) {
    return std::unexpected(os_error(to, "cannot move the new file into place", errno));
  }
  return {};
}

Result<void> make_directory(const fs::path& path) {
  if (::mkdir(path.c_str(), 0700) != 0) {
    return std::unexpected(os_error(path, "cannot create the directory", errno));
  }
  return {};
}

// Makes synced records that hold these facts, on top of a copy of `source` unless that is null.
Result<void> make_records(const fs::path& place, const StoreDirectory::Facts& facts,
                          LmdbEnv::Txn* source = nullptr) {
  if (auto done = make_directory(place); !done) {
    return done;
  }
  auto records = LmdbEnv::open(
      {.directory = place, .map_bytes = source != nullptr ? source->bytes_for_copy() : 0});
  auto txn = records ? (*records)->begin_write() : std::unexpected(records.error());
  if (!txn) {
    return std::unexpected(txn.error());
  }
  if (auto done = source != nullptr ? txn->copy_from(*source) : Result<void>(); !done) {
    return done;
  }
  for (const auto& [name, text] : facts) {
    if (auto done = txn->put_own(name, text); !done) {
      return done;
    }
  }
  return sequence([&] { return txn->commit(); }, [&] { return sync_directory(place); });
}

// Everything of a blank store in `place`, synced.
Result<void> fill(const fs::path& place) {
  const std::string incarnation = random_hex(kIdBytes);
  return sequence(
      [&] {
        return make_records(place / "records", {{std::string(kIncarnationName), incarnation}});
      },
      [&] { return write_synced(place / "turn", ""); },
      [&] { return write_synced(place / "incarnation", incarnation + '\n'); },
      [&] { return write_synced(place / "format", std::string(kLmdbFormat) + '\n'); },
      [&] { return sync_directory(place); });
}

// What fill() may have made of it. Needs no descriptor: there may be none left, which is why it
// goes.
void discard(const fs::path& place) {
  for (const char* file :
       {"records/data.mdb", "records/lock.mdb", "turn", "incarnation", "format"}) {
    ::unlink((place / file).c_str());
  }
  ::rmdir((place / "records").c_str());
  ::rmdir(place.c_str());
}

// Parents that are missing, each durable in its own parent.
Result<void> make_parents(const fs::path& path) {
  std::error_code ignored;
  const fs::path parent = path.parent_path();
  if (parent == path || fs::exists(parent, ignored)) {
    return {};
  }
  if (auto done = make_parents(parent); !done) {
    return done;
  }
  if (::mkdir(parent.c_str(), 0777) != 0 && errno != EEXIST) {
    return std::unexpected(os_error(parent, "cannot create the directory", errno));
  }
  return sync_directory(parent.parent_path());
}

fs::path new_place(const fs::path& path) {
  return path.native() + std::string(kNewMark) + random_hex(kIdBytes);
}

// The new store in `place` is for the same people as the empty directory that it will replace, if
// that one was made for more than its owner to write to.
Result<void> share_as(const fs::path& path, const fs::path& place) {
  struct ::stat facts {};
  if (::stat(path.c_str(), &facts) != 0 || (facts.st_mode & 022U) == 0) {
    return {};
  }
  std::error_code error;
  for (fs::recursive_directory_iterator at(place, error), end; !error && at != end;
       at.increment(error)) {
    if (auto done = share(path, at->path()); !done) {
      return done;
    }
  }
  return error ? std::unexpected(os_error(place, "cannot stat it", error.value()))
               : share(path, place);
}

// A blank store under `path`, or somebody else's who was faster.
Result<void> create(const fs::path& path) {
  if (auto done = make_parents(path); !done) {
    return done;
  }
  const fs::path place = new_place(path);
  const auto done = sequence([&] { return make_directory(place); }, [&] { return fill(place); },
                             [&] { return share_as(path, place); });
  if (!done) {
    discard(place);
    return done;
  }
  if (::rename(place.c_str(), path.c_str()) != 0) {
    const int error = errno;
    discard(place);
    if (error == EEXIST || error == ENOTEMPTY) {
      return {};  // somebody's store, or somebody's other things: opening it tells
    }
    if (error == EBUSY) {
      return refuse(
          Errc::bad_config, path,
          "is a mount point; use a subdirectory, such as " + (path / "dex-lock").native());
    }
    return std::unexpected(os_error(path, "cannot move the new store into place", error));
  }
  return sync_directory(path.parent_path());
}

Result<fs::path> full_path(const fs::path& given) {
  std::error_code error;
  fs::path path = fs::absolute(given, error).lexically_normal();
  if (given.empty() || error) {
    return fail(Errc::bad_config, "the store's directory path is empty or cannot be resolved");
  }
  return path.has_filename() ? path : path.parent_path();  // PATH/ is PATH
}

bool is_blank(const fs::path& path) {
  std::error_code error;
  const bool there = fs::exists(fs::symlink_status(path, error));
  return !there || (fs::is_directory(path, error) && fs::is_empty(path, error) && !error);
}

Result<void> check_place(const fs::path& path) {
  if (const auto shared = network_file_system_of(path)) {
    return refuse(
        Errc::bad_config, path,
        fmt::format("is on a shared file system ({}); use a directory on a local disk", *shared));
  }
  return {};
}

}  // namespace

bool is_store_id(std::string_view text) {
  return text.size() == kIdDigits && std::ranges::all_of(text, [](char c) {
           return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
         });
}

Result<void> share(const fs::path& store, const fs::path& made) {
  struct ::stat facts {};
  struct ::stat made_facts {};
  if (::stat(store.c_str(), &facts) != 0 || ::stat(made.c_str(), &made_facts) != 0) {
    return std::unexpected(os_error(made, "cannot stat it", errno));
  }
  const bool other_owner = facts.st_uid != made_facts.st_uid || facts.st_gid != made_facts.st_gid;
  if (other_owner && ::geteuid() == 0 && ::chown(made.c_str(), facts.st_uid, facts.st_gid) != 0) {
    return std::unexpected(os_error(made, "cannot change its owner to the store's owner", errno));
  }
  const mode_t mode = facts.st_mode & (S_ISDIR(made_facts.st_mode) ? 07777U : 0666U);
  if ((facts.st_mode & 077U) != 0 && ::chmod(made.c_str(), mode) != 0) {
    return std::unexpected(os_error(made, "cannot set its permissions", errno));
  }
  return {};
}

Result<bool> StoreDirectory::is_missing(const fs::path& given) {
  const auto path = full_path(given);
  if (!path) {
    return std::unexpected(path.error());
  }
  if (auto fit = check_place(*path); !fit) {
    return std::unexpected(fit.error());
  }
  if (!is_blank(*path)) {
    return false;
  }
  fs::path made = *path;  // the first that would be
  std::error_code ignored;
  while (made.has_relative_path() && !fs::exists(made.parent_path(), ignored)) {
    made = made.parent_path();
  }
  const fs::path parent = made.parent_path();
  if (!fs::is_directory(parent, ignored)) {
    return std::unexpected(os_error(made, "cannot create the directory", ENOTDIR));
  }
  if (::faccessat(AT_FDCWD, parent.c_str(), W_OK | X_OK, AT_EACCESS) != 0) {
    return std::unexpected(os_error(made, "cannot create the directory", errno));
  }
  return true;
}

Result<StoreDirectory> StoreDirectory::open_or_create(const fs::path& given) {
  const auto path = full_path(given);
  if (!path) {
    return std::unexpected(path.error());
  }
  if (auto fit = check_place(*path); !fit) {
    return std::unexpected(fit.error());
  }
  if (is_blank(*path)) {
    if (auto done = create(*path); !done) {
      return std::unexpected(done.error());
    }
  }
  return open_existing(*path);
}

Result<StoreDirectory> StoreDirectory::open_existing(const fs::path& path) {
  UniqueFd fd(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (fd.get() < 0) {
    if (errno == ENOTDIR) {
      return refuse(Errc::bad_config, path, "is not a directory, so it cannot be used as a store");
    }
    return std::unexpected(os_error(path, "cannot open the store", errno));
  }
  if (auto fit = check_place(path); !fit) {  // again: it may be a mount point or a link
    return std::unexpected(fit.error());
  }
  const auto identity = identity_of(fd.get());
  if (!identity) {
    return std::unexpected(os_error(path, "cannot stat it", identity.error()));
  }
  StoreDirectory directory(path, std::move(fd), *identity);
  if (auto done = directory.read(); !done) {
    return std::unexpected(done.error());
  }
  return directory;
}

Result<void> StoreDirectory::read() {
  const auto format = read_small(path_ / "format", kSmallFileBytesMax);
  if (!format) {
    if (format.error() != ENOENT) {
      return std::unexpected(os_error(path_ / "format", "cannot read it", format.error()));
    }
    std::error_code ignored;
    if (fs::exists(records(), ignored)) {
      return refuse(Errc::store_damaged, path_ / "format",
                    "is missing, but the store contains records; restore this file, or replace "
                    "this lock server with dex-lock reconfigure");
    }
    return refuse(Errc::bad_config, path_,
                  "is not empty and does not contain a store; use another directory");
  }
  if (std::ranges::find(kFormats, line_of(*format)) == kFormats.end()) {
    return refuse(
        Errc::bad_config, path_,
        fmt::format("has the store format \"{}\", but this program needs \"{}\"; use a version of "
                    "dex-lock that supports the format, or use another directory",
                    line_of(*format), kLmdbFormat));
  }
  incarnation_fd_ = open_small(incarnation_file_);
  const auto identity = identity_of(incarnation_fd_.get());
  incarnation_identity_ = identity.value_or(FileIdentity{});
  incarnation_ = incarnation_in(read_small(incarnation_fd_.get(), kIdLineBytes).value_or(""));
  if (!identity || !is_store_id(incarnation_)) {
    return unusable_store(incarnation_file_.native() +
                          ": is missing or does not contain a valid ID");
  }
  if (auto done = take_new_records(); !done) {
    return done;
  }
  std::error_code error;
  const auto records = identity_of(data_file());
  records_identity_ = records.value_or(FileIdentity{});
  if (!records || fs::file_size(data_file(), error) == 0 || error) {
    return unusable_store(data_file().native() + ": is missing or empty");
  }
  return {};
}

Result<void> StoreDirectory::still_there(const fs::path& file, const FileIdentity& identity) const {
  const auto now = identity_of(file);
  if (!now) {
    return refuse(
        Errc::store_gone, file,
        fmt::format("the store was removed while it was in use ({}); do not restore it from a "
                    "backup; restart the program that uses the store, such as dex-lock serve",
                    std::strerror(now.error())));
  }
  if (*now != identity) {
    return refuse(Errc::store_gone, file,
                  "the store was replaced while it was in use; restart the program that uses the "
                  "store, such as dex-lock serve");
  }
  return {};
}

Result<void> StoreDirectory::still_there() const {
  if (auto same = still_there(path_, identity_); !same) {
    return same;
  }
  // What is open is read again without opening it, as long as the name leads to it.
  const auto now = identity_of(incarnation_file_);
  const auto incarnation = now == incarnation_identity_
                               ? read_small(incarnation_fd_.get(), kIdLineBytes)
                               : read_small(incarnation_file_, kIdLineBytes);
  if (!incarnation || incarnation_in(*incarnation) != incarnation_) {
    return refuse(Errc::store_gone, path_,
                  "was replaced with a different store while it was in use; restart the program");
  }
  return {};
}

bool StoreDirectory::has_log() const {
  const auto format = read_small(path_ / "format", kSmallFileBytesMax);
  std::error_code ignored;
  return format && line_of(*format) != kLmdbFormat && fs::exists(log(), ignored);
}

Result<void> StoreDirectory::add_log() const {
  if (has_log()) {
    return {};
  }
  return sequence([&] { return RedoLog::create(log()); }, [&] { return share(path_, log()); },
                  [&] { return set_format(kLoggedFormat); });
}

// Leaves a later one.
Result<void> StoreDirectory::set_format(std::string_view format) const {
  const fs::path file = path_ / "format";
  const auto now = read_small(file, kSmallFileBytesMax);
  if (now && line_of(*now) >= format) {
    return {};
  }
  const fs::path made = path_ / "format.new";
  ::unlink(made.c_str());
  return sequence([&] { return write_synced(made, std::string(format) + '\n'); },
                  [&] { return share(path_, made); }, [&] { return rename_to(made, file); },
                  [&] { return sync_directory(path_); });
}

// The format comes first: a program that does not know of sealed records must not find the new
// ones. In between there are no records, and whoever comes then finds the new ones whole.
Result<void> StoreDirectory::replace_records(Facts facts, const fs::path& away,
                                             LmdbEnv::Txn* source) const {
  const fs::path made = path_ / kNewRecords;
  std::error_code ignored;
  fs::remove_all(made, ignored);  // of somebody who was killed
  TRY_ASSIGN(const auto space, hold_space(path_, kReopeningBytes));
  facts.emplace_back(kIncarnationName, incarnation_);
  if (auto done = make_records(made, facts, source); !done) {
    fs::remove_all(made, ignored);  // The disk may be full.
    return done;
  }
  return sequence([&] { return share(path_, made / "data.mdb"); },
                  [&] { return share(path_, made / "lock.mdb"); },
                  [&] { return share(path_, made); }, [&] { return set_format(kSealedFormat); },
                  [&] { return sync_directory(path_); },
                  [&] {
                    fs::remove_all(dropped(), ignored);
                    fs::remove_all(away, ignored);
                    return rename_to(records(), away);
                  },
                  [&] { return take_new_records(); });
}

// Older versions read the format only when they open the store, but they compare the incarnation
// before every change. The mark makes that comparison fail.
Result<void> StoreDirectory::mark_as_pruned() const {
  const std::string marked = incarnation_ + kPrunedMark + '\n';
  const fs::path made = path_ / "incarnation.new";
  ::unlink(made.c_str());
  return sequence([&] { return set_format(kPrunedFormat); },
                  [&] {
                    return is_pruned()
                               ? Result<void>()
                               : sequence([&] { return write_synced(made, marked); },
                                          [&] { return share(path_, made); },
                                          [&] { return rename_to(made, incarnation_file_); });
                  },
                  [&] { return sync_directory(path_); });
}

bool StoreDirectory::is_pruned() const {
  return read_small(incarnation_file_, kSmallFileBytesMax).value_or("").contains(kPrunedMark);
}

// The rename keeps a crash from leaving a part of the sealed records in place.
Result<void> StoreDirectory::remove_sealed() const {
  remove_dropped();
  const auto done = identity_of(sealed()) ? sequence([&] { return rename_to(sealed(), dropped()); },
                                                     [&] { return sync_directory(path_); })
                                          : Result<void>();
  if (done) {
    remove_dropped();
  }
  return done;
}

void StoreDirectory::remove_dropped() const {
  std::error_code ignored;
  fs::remove_all(dropped(), ignored);
}

// If there are no others; whoever else does the same meanwhile.
Result<void> StoreDirectory::take_new_records() const {
  if (identity_of(records()) || !identity_of(path_ / kNewRecords)) {
    return {};
  }
  const auto done = rename_to(path_ / kNewRecords, records());
  return done || !identity_of(records())
             ? sequence([&] { return done; }, [&] { return sync_directory(path_); })
             : Result<void>();
}

// Whoever makes a store and was stopped for so long may wake up: what is removed is taken from
// under its name first, so that it finds all of it or nothing.
void StoreDirectory::remove_leftovers(const fs::path& path) {
  const std::string prefix = path.filename().native() + std::string(kNewMark);
  const auto now = fs::file_time_type::clock::now();
  std::error_code error;
  for (fs::directory_iterator at(path.parent_path(), error), end; !error && at != end;
       at.increment(error)) {
    const std::string name = at->path().filename();
    std::error_code ignored;
    const bool ours =
        name.starts_with(prefix) && is_store_id(std::string_view(name).substr(prefix.size()));
    if (ours && now - fs::last_write_time(at->path(), ignored) > kLeftoverAge && !ignored) {
      const fs::path taken = new_place(path);
      if (::rename(at->path().c_str(), taken.c_str()) == 0) {
        fs::remove_all(taken, ignored);
      }
    }
  }
}

}  // namespace dexlock
