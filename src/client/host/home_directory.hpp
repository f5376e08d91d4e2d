// The home directory of the user this process runs as.
//
// If the user has no entry in the user database, the HOME of an earlier call replaces that entry.
//
// Threads: any; reads the environment and the user database.
#pragma once

#include <sys/types.h>

#include <filesystem>
#include <optional>
#include <string>

namespace dexlock {

// $HOME, or where it is unset, empty or relative: the user database's.
std::optional<std::filesystem::path> home_directory();

// The first of $HOME and the user database's that is a directory of this user. sudo and others
// leave the caller's HOME standing: what belongs to one user must not depend on who called.
std::optional<std::filesystem::path> own_home_directory();

struct UserAccount {
  uid_t uid{};
  std::optional<std::filesystem::path> home;
};

// Looks up a user by name in the user database.
std::optional<UserAccount> user_account(const std::string& name);

}  // namespace dexlock
