// The file PATH/log.state, which records outside the redo log what the log must contain.
//
//   CHECKPOINT BATCH TABLE WRITTEN SYNCED running|stopped CHECKSUM
//
// It is rewritten after every log entry, but synced only when a server starts. So it is exact after
// a process was killed. After a power cut it may be out of date, but it never claims too much.
//
// Threads: write() and sync() only under the write lock; read() any.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>

#include "os/platform/unique_fd.hpp"

namespace dexlock {

struct LogState {
  std::uint64_t checkpoint = 0;  // The records have reached at least this checkpoint.
  std::string batch = "-";       // This is the latest batch.
  std::string table = "-";       // This is the volatile table of that batch.
  std::uint64_t written = 0;     // The log has this many entries. It is 0 once they are applied.
  std::uint64_t synced = 0;      // This many of those entries are on the disk.
  bool running = false;          // A server has started and has not stopped cleanly.
};

class LogStateFile {
 public:
  // Opens or creates the file. If that fails, so do all other calls. Requires the write lock.
  explicit LogStateFile(const std::filesystem::path& path);

  // Returns nothing if the file is empty or damaged.
  [[nodiscard]] std::optional<LogState> read() const;
  // These return false and set errno if they fail.
  bool write(const LogState& state) const;
  [[nodiscard]] bool sync() const;

 private:
  UniqueFd fd_;
  int open_error_ = 0;
};

}  // namespace dexlock
