// Moves the hold of a shell client from one gateway to another, without the lock ever being free.
// The proof is in docs/internals/protocol.md, under "Holding a lock through gateways".
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "protocol/record/change.hpp"

namespace dexlock {

inline constexpr std::uint32_t kHoldGenerationMax = 9'999'999;

// Each generation of a hold is a separate client to the lock servers.
struct RemoteHold {
  std::string id;                // Each acquisition has its own.
  std::uint32_t generation = 0;  // The shell client increases this before each transfer.

  [[nodiscard]] ClientId client() const;
  // Returns nothing if `other` does not belong to this hold.
  [[nodiscard]] std::optional<std::uint32_t> generation_of(const ClientId& other) const;
};

[[nodiscard]] bool is_hold_id(std::string_view text);

// A hold ID that a shell client chooses is a random series followed by an increasing number.
// Returns true if `client` belongs to the hold `abandoned`, or to an earlier one of its series.
[[nodiscard]] bool is_abandoned(const ClientId& client, std::string_view abandoned);

// Replaces an earlier generation of `hold` with this one, under a new token and the same terms.
// `token` is the latest that the shell client knows. A freeze or a reservation does not prevent a
// transfer, because neither ends a hold.
[[nodiscard]] Change transfer_hold(const Record& base, const RemoteHold& hold, FencingToken token,
                                   const ReleaseSpec& spec);

// Releases whichever generation of `hold` is listed, or else an abandoned hold.
[[nodiscard]] Change release_hold(const Record& base, const RemoteHold& hold, ReleaseSpec spec,
                                  std::string_view abandoned = {});

}  // namespace dexlock
