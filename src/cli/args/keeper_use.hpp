// Whether commands use a keeper of connections, and for how long one stays: DEXLOCK_KEEPER_IDLE.
//
// Threads: any.
#pragma once

#include <chrono>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "dexlock/one_shot.hpp"

namespace dexlock {

// DEXLOCK_KEEPER_IDLE; nothing if it is no number of seconds.
[[nodiscard]] std::optional<std::chrono::seconds> keeper_idle_time();
inline constexpr std::string_view kBadKeeperIdle =
    "DEXLOCK_KEEPER_IDLE must be a whole number of seconds from 0 to 86400";

// Nothing where none is wanted: DEXLOCK_KEEPER_IDLE is 0 or no number, or this is a command of
// `run`, all of whose processes end with its lock. `program`: dex-lock, by its path. `note`: if
// there is something to say about that.
[[nodiscard]] std::optional<KeeperUse> keeper_use(const std::filesystem::path& program,
                                                  std::string& note);
// This program is dex-lock; and what there is to say is said.
[[nodiscard]] std::optional<KeeperUse> keeper_use();

// Lets this process share its SSH logins, unless DEXLOCK_KEEPER_IDLE is 0 or invalid.
void use_shared_logins();

// Scripts call release-lock when they are told to stop, so it must leave no new process behind. It
// still uses a running keeper or shared login.
void start_nothing_lasting(std::optional<KeeperUse>& keeper);

}  // namespace dexlock
