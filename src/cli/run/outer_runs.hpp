// The locks that are held around this process by each `run` whose command it is part of: to wait
// for one of them is to wait for oneself. Commands are told in DEXLOCK_HELD: the session that they
// belong to, and NAME=TOKEN of each lock, blanks between. What has left that session (a daemon, a
// job of at(1)), or was sent to the background, may well outlive them.
//
// Threads: any; reads the environment.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "dexlock/lease.hpp"

namespace dexlock {

// The setting for a command that runs under the locks of `tokens`, NAME=TOKEN with blanks between,
// as well.
[[nodiscard]] std::string held_around_command(const std::string& tokens);

// Returns the setting that passes the tokens of all enclosing runs on to a command. Unlike
// DEXLOCK_HELD it also reaches background jobs, because the lock servers check each token.
[[nodiscard]] std::string outer_tokens_setting();

// Returns the token of the innermost enclosing run that took the lock `name`.
[[nodiscard]] std::optional<std::uint64_t> enclosing_token(const std::string& name);

// Returns true if a run that waits for this process holds a lock with this name.
[[nodiscard]] bool is_held_by_outer_run(const std::string& name);

// What is waited for is held by a `run` around this process, and nobody else can give it.
[[nodiscard]] bool waits_for_outer_run(const Waiting& waiting, const Sharing& sharing);

}  // namespace dexlock
