// The root key of a compare-and-swap store. It has the group, the operator's settings, and the
// generation, which increases with every failover, restore and raised epoch.
//
// Threads: plain values and pure functions.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "client/backends/cas/rules/store.hpp"
#include "protocol/record/ids.hpp"

namespace dexlock {

// Each generation moves the tokens up by this much. Fewer grants of one lock must have been lost.
inline constexpr std::uint64_t kGenerationGap = std::uint64_t{1} << 28U;
// This generation has no tokens left, so it grants nothing.
inline constexpr std::uint64_t kGenerationMax = (kTokenCountMax + 1) / kGenerationGap + 1;

// A command is about to lower the wait after a failover. A client that needs more cancels that.
struct WaitLowering {
  std::chrono::milliseconds to{};
  std::string id;
  friend bool operator==(const WaitLowering&, const WaitLowering&) = default;
};

inline constexpr std::string_view kUpgradeDecided = "upgraded";

struct CasRoot {
  std::string incarnation;
  std::string group;  // This is empty until a group is proposed.
  bool active = false;
  std::uint64_t generation = 1;
  bool settled = true;  // All leases that the store may have forgotten have ended.
  std::uint32_t timeline = 0;
  std::string system;
  std::chrono::milliseconds longest{};  // The wait after a failover. No lease is longer.
  // Version 0.3.0 can read a root only if the remaining fields have their default values.
  Epoch epoch{1};
  bool lossless = false;       // The operator has declared that a failover loses no writes.
  std::uint64_t intact = 0;    // This many of the latest generations began without a loss.
  WaitLowering lowering = {};  // Its ID is empty if there is none.
  // Versions before 0.8.0 can read a root only if this is empty. It has the ID of an upgrade that
  // may still be withdrawn, and then kUpgradeDecided.
  std::string upgrade = {};
  friend bool operator==(const CasRoot&, const CasRoot&) = default;

  // No write of this generation or of a later one has been lost.
  [[nodiscard]] std::uint64_t intact_since() const { return generation - intact; }
};

[[nodiscard]] std::string root_text(const CasRoot& root);
[[nodiscard]] std::optional<CasRoot> parse_root(std::string_view text);

// Returns what the root must be before a client may use the store as `seen`.
[[nodiscard]] CasRoot root_for(CasRoot root, const CasRead& seen);
// Returns what the root must be before a client with this max_timeout may acquire or renew a lock.
[[nodiscard]] CasRoot covering(CasRoot root, std::chrono::milliseconds max_timeout);
// Returns true if covering() would change nothing.
[[nodiscard]] bool covers(const CasRoot& root, std::chrono::milliseconds max_timeout);
// Starts a generation in the epoch `least` that keeps all holders, unless the root has reached it.
[[nodiscard]] CasRoot with_epoch(CasRoot root, Epoch least);
// Makes or withdraws the declaration that a failover loses no writes.
[[nodiscard]] CasRoot with_lossless_failover(CasRoot root, bool lossless);
// Starts a new generation, in which every token is higher than `above`.
[[nodiscard]] CasRoot after_restore(CasRoot root, std::uint64_t above);

// Converts a count that was stored in generation `from`.
[[nodiscard]] std::uint64_t count_in(const CasRoot& root, std::uint64_t from, std::uint64_t count);

}  // namespace dexlock
