// The archive of a lock has one record for each finished key that has left the lock's own record.
// A second `older=` entry names it. See "Finished keys" in docs/internals/protocol.md.
//
// Threads: pure functions.
#pragma once

#include <chrono>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/record/change.hpp"

namespace dexlock {

// A job makes room first if the record has this many hashes. Versions up to 0.8.0 drop keys above
// kOlderKeysMax, so the difference lets them finish some jobs in between.
inline constexpr std::size_t kOlderKeysFull = 272;
// This many hashes leave the record together.
inline constexpr std::size_t kArchiveBatch = 8;

struct KeyArchive {
  std::string id{};  // This is empty if no key has a record of its own.
  // On a scheduled lock, this due time and all earlier ones count as done.
  std::optional<std::chrono::sys_seconds> done_until{};
  friend bool operator==(const KeyArchive&, const KeyArchive&) = default;
};

[[nodiscard]] KeyArchive key_archive(const Record& record);
void set_key_archive(Record& record, const KeyArchive& archive);
[[nodiscard]] std::string archive_id_from(std::string_view seed);

// Returns true if `key` is a due time that counts as done because of its age.
[[nodiscard]] bool is_past_due_time(const Record& record, std::string_view key);

// The names of all records of one archive start with this text.
[[nodiscard]] std::string archive_prefix(std::string_view lock, std::string_view id);
// `hash` is a job_key_hash(), or the end of another record's name.
[[nodiscard]] std::string archived_key_name(std::string_view lock, std::string_view id,
                                            std::string_view hash);
// Returns the name of the lock, which may be shortened, or nothing if `name` is an ordinary lock.
[[nodiscard]] std::optional<std::string_view> lock_of_archived_key(std::string_view name);
inline constexpr std::string_view kArchivedKeysPattern = "*+done.??????????.??????????";

// The record of one key. Its tokens only increase, so the order of the writes does not matter.
struct ArchivedKey {
  FencingToken finished{};  // The key was finished when the lock was held with this token.
  FencingToken reset{};     // The key was reset before any higher token was granted.
  WallTime at{};            // Only `prune` uses this time of the latest write.

  [[nodiscard]] bool is_done() const { return finished > reset; }
};

[[nodiscard]] ArchivedKey archived_key(const Record& record);
// Raises the tokens of a key's record. Declines with gate_closed if that record is being migrated.
[[nodiscard]] Change raise_archived_key(const Record& base, const ArchivedKey& key, const OpId& op);

// The oldest hashes of a full record, and what has to be stored before they can leave it.
struct KeyOverflow {
  std::vector<std::string> leaving{};
  std::vector<std::string> to_archive{};  // The others are due times, which need no record.
  KeyArchive archive{};                   // The lock has this archive afterward.
};

[[nodiscard]] bool is_full_of_keys(const Record& record);
// `seed` must be unique. It names the archive if the lock needs its first one.
[[nodiscard]] KeyOverflow key_overflow(const Record& record, std::string_view seed);
// Removes the hashes if the lock is still held with `token`. If a reset has removed one of them in
// the meantime, it changes nothing.
[[nodiscard]] Change drop_overflow(const Record& base, const KeyOverflow& overflow,
                                   FencingToken token, const OpId& op);

}  // namespace dexlock
