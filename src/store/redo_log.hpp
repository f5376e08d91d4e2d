// What a process that writes in batches has changed so far, in one file: each change is appended
// there and synced once, and goes into the tables at the end of the batch, all at once. Whoever has
// the write lock next finds here what a killed one did not bring there.
//
//   PATH/log         entries one behind another, over what older batches have left (log_entry.hpp)
//   PATH/log.state   the number of entries, and whether a server is running (log_state.hpp)
//
// The records say in which checkpoint they are (`log`), and go to the next one in the very commit
// that brings a batch there. So an entry of their checkpoint is missing in them, and one of the
// checkpoint before can be missing in the volatile table only, which is committed behind them.
//
// Invariants:  the file begins with an entry while, and only while, something may be missing in the
//              tables. What append() has synced is found by replay(), whatever stands behind it.
// Threads:     only under the write lock; empty() any.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>

#include "dexlock/error.hpp"
#include "os/small_file.hpp"
#include "store/log_entry.hpp"
#include "store/log_state.hpp"

namespace dexlock {

class RedoLog {
 public:
  // Makes the file, with all the space that it will ever take, or leaves one that is there.
  static Result<void> create(const std::filesystem::path& path);
  //   store_damaged  it is missing
  static Result<std::unique_ptr<RedoLog>> open(const std::filesystem::path& path);

  // Returns false until this process has replayed the log once: a damaged log can look empty.
  [[nodiscard]] bool empty() const;

  // Where the next entries belong: over what is there.
  void begin(std::uint64_t checkpoint, std::string table);
  [[nodiscard]] bool has_room_for(std::size_t puts_bytes) const;
  // `sync`: it is durable when this returns, with all before it.
  //   store_full  it is not there, and the batch must end
  //   io          it may be there or not
  Result<void> append(std::string_view puts, bool sync);
  // After all of it is in the tables. `checkpoint` is the one that the records have reached.
  void clear(std::uint64_t checkpoint);
  // Makes clear() durable. Returns false if that fails.
  [[nodiscard]] bool sync() const;

  // Records durably that a server is using the log. Requires an empty log.
  Result<void> note_start();
  void note_clean_stop();

  enum class Replayed {
    records_complete,
    records_changed,        // They must be committed with their next checkpoint.
    soft_table_incomplete,  // Nothing was replayed. The volatile table must be replaced first.
  };
  // Calls `redo` with every put that is missing in records of this checkpoint, or in this volatile
  // table.
  //   store_damaged  the log has lost entries that were synced, or the records are older than it
  [[nodiscard]] Result<Replayed> replay(std::uint64_t checkpoint, std::string_view table,
                                        const EachPut& redo);

  [[nodiscard]] const std::filesystem::path& path() const { return path_; }
  [[nodiscard]] const FileIdentity& identity() const { return identity_; }

 private:
  RedoLog(std::filesystem::path path, UniqueFd fd, FileIdentity identity);

  [[nodiscard]] std::unexpected<Error> refuse(std::string_view why) const;

  std::filesystem::path path_;
  UniqueFd fd_;
  FileIdentity identity_;
  LogStateFile state_file_;
  LogState state_;
  std::atomic<bool> inspected_ = false;
  std::size_t end_ = 0;
};

}  // namespace dexlock
