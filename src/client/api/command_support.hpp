// The calls that the commands need in addition to the public API.
//
// Threads: any.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "dexlock/error.hpp"

namespace dexlock {

// Reads the configuration without asking any server; what it warns of, each one line. Errors:
// bad_config, io.
[[nodiscard]] Result<std::vector<std::string>> check_configuration();

// Whose programs the locks keep apart, in one line for people: those of this user on this machine,
// or of all who use the same lock servers. Errors: bad_config, io.
[[nodiscard]] Result<std::string> lock_scope();

// Where this user's state on this machine lies; it belongs to this user alone.
[[nodiscard]] Result<std::string> own_state_directory();

// On a lock server, before it serves: removes what crashes may have left in the store at `path`
// (or, if empty, at the configured place) and checks it. store_damaged: says what to do.
[[nodiscard]] Result<std::string> check_lock_store(const std::string& path);

// What one owner of one-shot calls on this machine believes of a lock.
struct OwnHoldStatus {
  std::string owner;                 // for people
  std::uint64_t token = 0;           // 0: it holds nothing
  std::chrono::milliseconds left{};  // of the lease
  bool unconfirmed = false;          // a grant or a release of its may not have arrived
};

// Nothing: no program can be the owner. `owner`: instead of the calling program. Errors:
// bad_argument, bad_config, io.
[[nodiscard]] Result<std::optional<OwnHoldStatus>> own_hold(
    const std::string& name, const std::optional<std::string>& owner);

// answer_wanted() and Lease::set_value() for programs that work under a lock which another process
// holds with `token`. Errors: as forget_jobs(), and lease_lost.
[[nodiscard]] Result<void> answer_for(const std::string& name, std::uint64_t token,
                                      const std::string& text);
[[nodiscard]] Result<void> store_value_for(const std::string& name, std::uint64_t token,
                                           const std::string& text);

// Returns one line, once, if this host has learned that its list of lock servers is outdated. It
// asks no server.
[[nodiscard]] std::optional<std::string> change_of_locks();

}  // namespace dexlock
