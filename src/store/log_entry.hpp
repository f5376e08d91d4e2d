// The entries of the redo log, and what they prove about each other.
//
//   "CHECKPOINT BATCH NUMBER TABLE[+SYNCED] BYTES CHECKSUM\n", followed by BYTES of puts
//   a put: "r KEY-BYTES TEXT-BYTES KEY TEXT\n" for the records, or `s` for the volatile table
//
// SYNCED is the number of the batch's entries that were on the disk before this one was written.
// The first entry never has it, and released programs read TABLE only in the first entry.
//
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dexlock/error.hpp"

namespace dexlock {

// Which of the two tables a text was put into.
enum class Table : char { records = 'r', soft = 's' };

// Adds a put to those of an entry.
void note_put(std::string& puts, Table table, std::string_view key, std::string_view text);

using EachPut =
    std::function<Result<void>(Table table, std::string_view key, std::string_view text)>;
// Calls `each` for every put, until it fails.
Result<void> for_each_put(std::string_view puts, const EachPut& each);

inline constexpr std::size_t kLogEntryHeadBytesMax = 160;

struct LogEntry {
  std::uint64_t checkpoint = 0;
  std::string_view batch;
  std::uint64_t number = 0;
  std::string_view table;
  std::uint64_t synced = 0;
  std::string_view puts;
};

[[nodiscard]] std::string log_entry_text(const LogEntry& entry);

// Returns the intact, consecutive entries of the batch at the start of `log`.
[[nodiscard]] std::vector<LogEntry> leading_entries(std::string_view log);

// Returns true if a later entry of `checkpoint` proves that `leading` ends too early, so that the
// log is damaged and does not just have a torn tail. `table` is the volatile table now in use.
[[nodiscard]] bool later_entries_prove_damage(std::string_view log,
                                              const std::vector<LogEntry>& leading,
                                              std::uint64_t checkpoint, std::string_view table);

}  // namespace dexlock
