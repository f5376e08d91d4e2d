// The keys of finished jobs that no longer fit into a record's `done=` list. They are stored as
// hashes in the field `older=`, newest first. Versions 0.1 and 0.2 do not know that field and copy
// it unchanged.
//
// Threads: pure functions.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "protocol/record/record.hpp"

namespace dexlock {

// This many hashes fit next to the largest record that an exclusive lock can otherwise have.
inline constexpr std::size_t kOlderKeysMax = 304;
// Versions up to 0.8.0 cut a longer list to this length. Later ones keep more (key_archive.hpp).
inline constexpr std::size_t kOlderKeysKept = 240;
inline constexpr std::size_t kKeyHashBytes = 10;

// Returns 60 bits as ten characters. The function is part of the stored format.
[[nodiscard]] std::string job_key_hash(std::string_view key);

// Hashes are stored without separators. An incomplete hash at the end of `text` is left out.
[[nodiscard]] std::vector<std::string> split_key_hashes(std::string_view text);
[[nodiscard]] std::string join_key_hashes(const std::vector<std::string>& hashes);

// Returns the hashes, newest first. A malformed field counts as empty.
[[nodiscard]] std::vector<std::string> older_keys(const Record& record);

// Replaces the hashes. An empty list removes the field, unless the lock has an archive.
void set_older_keys(Record& record, const std::vector<std::string>& hashes);

[[nodiscard]] bool has_older_key(const Record& record, std::string_view key);

}  // namespace dexlock
