// What may be kept under one key, and reading it from both tables of a store.
//
// Threads: pure functions, but for those that take a transaction.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "dexlock/error.hpp"
#include "store/storage.hpp"

namespace dexlock {

// The fact about a store that closes it to new keys: why, or empty.
inline constexpr std::string_view kClosedName = "closed";

// Of a fact about the store as a whole, in the records.
[[nodiscard]] std::string meta_name(std::string_view name);
// Of what is kept aside under `key`, in the volatile table.
[[nodiscard]] std::string aside_name(std::string_view key);

// bad_argument unless `bytes` is from `least` to `most`.
[[nodiscard]] Result<void> check_size(std::string_view what, std::size_t bytes, std::size_t least,
                                      std::size_t most);
[[nodiscard]] Result<void> check_key(std::string_view key);
[[nodiscard]] Result<void> check_change(const Storage::Change& change);

[[nodiscard]] Result<Storage::Cell> cell_of(std::string_view key, KeyTable& records, KeyTable& soft,
                                            const Generation& generation);

}  // namespace dexlock
