#include "store/redo_log.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <optional>
#include <utility>
#include <vector>

#include "os/platform/files.hpp"
#include "os/platform/machine.hpp"
#include "store/unusable_store.hpp"

namespace dexlock {
namespace {

// More than a batch may write (EmbeddedStore), so that a large change on top finds room.
constexpr std::size_t kLogBytes = std::size_t{2} << 20U;
constexpr std::size_t kBatchIdBytes = 8;
// A log that was emptied or overwritten lacks these last bytes. Entries never reach them, even
// those of released programs, because no head needs all of kLogEntryHeadBytesMax.
constexpr std::string_view kLogEnd = "\nend of the log\n";

bool write_all(int fd, std::string_view bytes, std::size_t at) {
  while (!bytes.empty()) {
    const ssize_t wrote = ::pwrite(fd, bytes.data(), bytes.size(), static_cast<off_t>(at));
    if (wrote < 0 && errno != EINTR) {
      return false;
    }
    const auto done = wrote > 0 ? static_cast<std::size_t>(wrote) : 0;
    bytes.remove_prefix(done);
    at += done;
  }
  return true;
}

}  // namespace

Result<void> RedoLog::create(const std::filesystem::path& path) {
  if (const auto there = identity_of(path); there || there.error() != ENOENT) {
    return {};
  }
  // Zeros, and not only room for them: a later sync then has nothing but what was written to tell
  // the disk. Renamed, so that it is there whole or not at all.
  const std::filesystem::path made = path.native() + ".new";
  ::unlink(made.c_str());
  if (auto done = write_synced(made, std::string(kLogBytes, '\0')); !done) {
    ::unlink(made.c_str());
    return done;
  }
  if (::rename(made.c_str(), path.c_str()) != 0) {
    return std::unexpected(os_error(path, "cannot move the new log into place", errno));
  }
  return sync_directory(path.parent_path());
}

Result<std::unique_ptr<RedoLog>> RedoLog::open(const std::filesystem::path& path) {
  UniqueFd fd(::open(path.c_str(), O_RDWR | O_CLOEXEC | O_NOFOLLOW));
  const auto identity = fd.get() < 0 ? std::unexpected(errno) : identity_of(fd.get());
  if (!identity) {
    if (identity.error() != ENOENT) {
      return std::unexpected(os_error(path, "cannot open it", identity.error()));
    }
    return unusable_store(path.native() + " is missing, so recent changes to locks may be lost");
  }
  advise_random_access(fd.get());  // page by page, as it was written
  return std::unique_ptr<RedoLog>(new RedoLog(path, std::move(fd), *identity));
}

RedoLog::RedoLog(std::filesystem::path path, UniqueFd fd, FileIdentity identity)
    : path_(std::move(path)),
      fd_(std::move(fd)),
      identity_(identity),
      state_file_(path_.native() + ".state") {}

bool RedoLog::empty() const {
  char first = '\0';
  return inspected_ && ::pread(fd_.get(), &first, 1, 0) == 1 && first == '\0' &&
         state_file_.read().value_or(LogState{}).written == 0;
}

// The end of the log is synced first, because the state `running` demands it.
Result<void> RedoLog::note_start() {
  const off_t size = ::lseek(fd_.get(), 0, SEEK_END);
  const std::size_t from = std::min(static_cast<std::size_t>(size), kLogBytes - kLogEnd.size());
  const std::string rest = std::string(kLogBytes - kLogEnd.size() - from, '\0').append(kLogEnd);
  if (!write_all(fd_.get(), rest, from) || !sync_data(fd_.get())) {
    return std::unexpected(os_error(path_, "cannot write to it", errno));
  }
  state_ = state_file_.read().value_or(state_);
  state_.running = true;
  if (!state_file_.write(state_) || !state_file_.sync()) {
    return std::unexpected(os_error(path_.native() + ".state", "cannot write to it", errno));
  }
  return sync_directory(path_.parent_path());
}

// This needs no sync: if a power cut undoes it, the next start only checks the log more strictly.
void RedoLog::note_clean_stop() {
  if (auto state = state_file_.read(); state && empty()) {
    state->running = false;
    state_file_.write(*state);
  }
}

void RedoLog::begin(std::uint64_t checkpoint, std::string table) {
  state_ = {.checkpoint = checkpoint,
            .batch = random_hex(kBatchIdBytes),
            .table = std::move(table),
            .running = true};
  end_ = 0;
}

bool RedoLog::has_room_for(std::size_t puts_bytes) const {
  return end_ + kLogEntryHeadBytesMax + puts_bytes + kLogEnd.size() <= kLogBytes;
}

Result<void> RedoLog::append(std::string_view puts, bool sync) {
  const std::string entry = log_entry_text({.checkpoint = state_.checkpoint,
                                            .batch = state_.batch,
                                            .number = state_.written,
                                            .table = state_.table,
                                            .synced = state_.synced,
                                            .puts = puts});
  if (!write_all(fd_.get(), entry, end_)) {
    return std::unexpected(os_error(path_, "cannot write to it", errno));
  }
  if (sync && !sync_data(fd_.get())) {
    return fail(Errc::io, os_error(path_, "cannot sync it", errno).text);
  }
  ++state_.written;
  state_.synced = sync ? state_.written : state_.synced;
  end_ += entry.size();
  state_file_.write(state_);  // If this fails, the older state is still true.
  return {};
}

// Not synced: should the crash of a machine undo it, what is found is of a checkpoint that has
// passed, or has nothing for the records, and the volatile table is another one then. The state
// comes first, so that it never demands entries that are gone.
void RedoLog::clear(std::uint64_t checkpoint) {
  state_.checkpoint = checkpoint;
  state_.written = state_.synced = 0;
  state_file_.write(state_);
  static_cast<void>(write_all(fd_.get(), std::string_view("\0", 1), 0));
  end_ = 0;
  inspected_ = true;
}

// The state is enough, because replay() skips a batch that the state reports as applied.
bool RedoLog::sync() const { return state_file_.write(state_) && state_file_.sync(); }

std::unexpected<Error> RedoLog::refuse(std::string_view why) const {
  return unusable_store(fmt::format("{} {}", path_.native(), why));
}

Result<RedoLog::Replayed> RedoLog::replay(std::uint64_t checkpoint, std::string_view table,
                                          const EachPut& redo) {
  const auto text = read_small(fd_.get(), kLogBytes);
  if (!text) {
    return std::unexpected(os_error(path_, "cannot read it", text.error()));
  }
  const auto noted = state_file_.read();
  state_ = noted.value_or(LogState{});
  std::vector<LogEntry> entries = leading_entries(*text);
  const LogEntry first = entries.empty() ? LogEntry{} : entries.front();
  // A checkpoint begins with a synced commit.
  if (std::max(first.checkpoint, state_.checkpoint) > checkpoint) {
    return refuse(
        "is newer than the rest of the store, so either a backup was restored or the disk has "
        "lost data");
  }
  if (noted ? noted->running && !text->ends_with(kLogEnd) : text->size() < kLogBytes) {
    return refuse(
        "is damaged: it was truncated or overwritten, and the server did not shut down cleanly, so "
        "recent changes to locks may be lost");
  }
  const std::size_t found = first.batch == state_.batch ? entries.size() : 0;
  if ((state_.checkpoint == checkpoint && found < state_.synced) ||
      later_entries_prove_damage(*text, entries, checkpoint, table)) {
    return refuse(
        fmt::format("is damaged: entry {} cannot be read, so recent changes to locks may be lost",
                    entries.size() + 1));
  }
  if (state_.table == table && found < state_.written) {
    return Replayed::soft_table_incomplete;
  }
  if (entries.empty() || (found > 0 && state_.written == 0)) {
    return Replayed::records_complete;  // There is no batch, or it was applied before.
  }
  const bool records = first.checkpoint == checkpoint;
  const bool soft = (records || first.checkpoint + 1 == checkpoint) && first.table == table;
  for (const LogEntry& entry : entries) {
    const auto done =
        for_each_put(entry.puts, [&](Table into, std::string_view key, std::string_view value) {
          return (into == Table::records ? records : soft) ? redo(into, key, value)
                                                           : Result<void>();
        });
    if (!done) {
      return std::unexpected(done.error());
    }
  }
  state_.batch = first.batch;
  return records ? Replayed::records_changed : Replayed::records_complete;
}

}  // namespace dexlock
