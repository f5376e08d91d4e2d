// The root key of a compare-and-swap store. It has the group, and the generation, which increases
// whenever the store may have lost writes.
//
// Threads: plain values and pure functions.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cas/store.hpp"
#include "lock/ids.hpp"

namespace dexlock {

// Each generation moves the tokens up by this much. Fewer grants of one lock must have been lost.
inline constexpr std::uint64_t kGenerationGap = std::uint64_t{1} << 28U;
// This generation has no tokens left, so it grants nothing.
inline constexpr std::uint64_t kGenerationMax = (kTokenCountMax + 1) / kGenerationGap + 1;

struct CasRoot {
  std::string incarnation;
  std::string group;  // This is empty until a group is proposed.
  bool active = false;
  std::uint64_t generation = 1;
  bool settled = true;  // All leases of earlier generations have ended.
  std::uint32_t timeline = 0;
  std::string system;
  std::chrono::milliseconds longest{};  // The highest max_timeout that any client has had.
  friend bool operator==(const CasRoot&, const CasRoot&) = default;
};

[[nodiscard]] std::string root_text(const CasRoot& root);
[[nodiscard]] std::optional<CasRoot> parse_root(std::string_view text);

// Returns what the root must be before a client with this max_timeout may use the store as `seen`.
[[nodiscard]] CasRoot root_for(CasRoot root, const CasRead& seen,
                               std::chrono::milliseconds max_timeout);
// Starts a new generation, in which every token is higher than `above`.
[[nodiscard]] CasRoot after_restore(CasRoot root, std::uint64_t above);

// Converts a count that was stored in generation `from`.
[[nodiscard]] std::uint64_t count_in(const CasRoot& root, std::uint64_t from, std::uint64_t count);

}  // namespace dexlock
