// Whether commands use a keeper of connections, and for how long one stays: DEXLOCK_KEEPER_IDLE.
//
// Threads: any.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "dexlock/one_shot.hpp"

namespace dexlock {

inline constexpr std::string_view kBadKeeperIdle =
    "DEXLOCK_KEEPER_IDLE must be a whole number of seconds from 0 to 86400";

// Returns nothing if DEXLOCK_KEEPER_IDLE is 0 or invalid, and sets `note` in the latter case.
// `program` is the path of dex-lock.
[[nodiscard]] std::optional<KeeperUse> keeper_use(const std::filesystem::path& program,
                                                  std::string& note);
// This program is dex-lock; and what there is to say is said.
[[nodiscard]] std::optional<KeeperUse> keeper_use();

// Lets this process share its SSH sessions, unless DEXLOCK_KEEPER_IDLE is 0 or invalid.
void share_sessions();

// Scripts call release-lock when they are told to stop, so it must leave no new process behind. It
// still uses a running keeper.
void start_nothing_lasting(std::optional<KeeperUse>& keeper);

}  // namespace dexlock
