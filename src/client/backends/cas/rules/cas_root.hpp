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

// The leases that have been granted, which let a witness shorten the wait after a failover.
struct SpansInUse {
  // `longest` rises only while it is `growing`. To get there, a client has to announce a raise.
  enum class State { growing, fixed, announced };

  std::chrono::milliseconds longest{};  // No lease with a longer span has been granted.
  State state = State::growing;
  std::string announcement = {};          // This is a random ID while a raise is announced.
  std::chrono::milliseconds wanted{};     // The announced raise goes this high.
  std::chrono::milliseconds raised_at{};  // This is a wall-clock time, and no proof relies on it.
  friend bool operator==(const SpansInUse&, const SpansInUse&) = default;
};

// What the key `origin` says about earlier generations. See origin.hpp.
struct RootAncestry {
  // Only promotions have happened since this generation.
  std::uint64_t promoted_since = kGenerationMax;
  std::uint64_t waited = 0;                 // This generation began with a wait.
  std::chrono::milliseconds restored_at{};  // The wall clock showed this in `promoted_since`.
  friend bool operator==(const RootAncestry&, const RootAncestry&) = default;
};

inline constexpr std::string_view kUpgradeDecided = "upgraded";

struct CasRoot {
  std::string incarnation;
  std::string group;  // This is empty until a group is proposed.
  bool active = false;
  std::uint64_t generation = 1;
  bool settled = true;                  // All leases that the store may have forgotten have ended.
  CasLineage lineage = {};              // The root's text has only the timeline and the system.
  std::chrono::milliseconds longest{};  // The wait after a failover. No lease is longer.
  Epoch epoch{1};
  bool lossless = false;       // The operator has declared that a failover loses no writes.
  std::uint64_t intact = 0;    // This many of the latest generations began without a loss.
  WaitLowering lowering = {};  // Its ID is empty if there is none.
  std::string upgrade = {};    // This is the ID of an unfinished upgrade, and then kUpgradeDecided.
  // Only the newest format has this. Its clients all register a lock under its own key.
  std::optional<SpansInUse> spans = {};
  RootAncestry ancestry = {};  // This is not a part of the root's text.
  friend bool operator==(const CasRoot&, const CasRoot&) = default;

  // No write of this generation or of a later one has been lost.
  [[nodiscard]] std::uint64_t intact_since() const { return generation - intact; }
};

[[nodiscard]] std::string root_text(const CasRoot& root);
[[nodiscard]] std::optional<CasRoot> parse_root(std::string_view text);

// Returns what the root must be on the timeline and the system of `seen`.
[[nodiscard]] CasRoot root_for(CasRoot root, const CasLineage& seen);
// Skips this many generations, and starts a wait.
[[nodiscard]] CasRoot after_loss(CasRoot root, std::uint64_t generations);
// Returns what the root must be before a client with this max_timeout may acquire or renew a lock.
[[nodiscard]] CasRoot covering(CasRoot root, std::chrono::milliseconds max_timeout);
// Returns true if covering() would change nothing.
[[nodiscard]] bool covers(const CasRoot& root, std::chrono::milliseconds max_timeout);
// Lowers the wait after a failover as announced, and the spans in use with it.
[[nodiscard]] CasRoot lowered(CasRoot root);
// Starts a generation in the epoch `least` that keeps all holders, unless the root has reached it.
[[nodiscard]] CasRoot with_epoch(CasRoot root, Epoch least);
// Starts a new generation, in which every token is higher than `above`.
[[nodiscard]] CasRoot after_restore(CasRoot root, std::uint64_t above);

// Returns true if the root has the newest format, and no upgrade is unfinished.
[[nodiscard]] inline bool is_upgraded(const CasRoot& root) {
  return root.spans && root.upgrade == kUpgradeDecided;
}
// Returns true if a lease with this span needs no raise of the spans in use.
[[nodiscard]] bool is_in_use(const CasRoot& root, std::chrono::milliseconds span);
// Raises the spans in use to `span`, or else announces that under the random `id`.
[[nodiscard]] CasRoot with_span(CasRoot root, std::chrono::milliseconds span, std::string id,
                                std::chrono::milliseconds wall_time);

// Converts a count that was stored in generation `from`.
[[nodiscard]] std::uint64_t count_in(const CasRoot& root, std::uint64_t from, std::uint64_t count);

}  // namespace dexlock
