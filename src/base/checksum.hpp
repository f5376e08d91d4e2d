// The checksum that both stores use to detect damage. It is stored, so it must never change.
//
// Threads: pure function.
#pragma once

#include <cstdint>
#include <string_view>

namespace dexlock {

// Returns the 64-bit XXH3 hash of `text`, seeded with the hash of `name`.
[[nodiscard]] std::uint64_t checksum_of(std::string_view name, std::string_view text);

}  // namespace dexlock
