// Without a configuration, a command uses the user's private local store. That is a mistake if the
// user normally has lock servers, and cron or sudo has dropped the variable that names them: the
// job would run next to the real holder. This class recognizes the mistake from the saved state.
//
// Threads: any; a plain value that reads files.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/host/local_paths.hpp"
#include "client/host/used_groups.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

class LocalFallback {
 public:
  // For a configuration that was chosen explicitly. It refuses nothing and has no warning.
  LocalFallback() = default;
  // Reads the state of this user and of $SUDO_USER. `local_group` is the local store's group.
  LocalFallback(const LocalPaths& paths, const std::string& local_group);

  // Fails with bad_config if the lock `name` has been used on lock servers.
  [[nodiscard]] Result<void> check(const std::string& name) const;
  // Returns a warning if lock servers have been used at all, except by Clients that name them.
  [[nodiscard]] std::optional<std::string> warning() const;

 private:
  struct Use {
    LocalPaths paths;
    UsedGroup group;
    std::string sudo_user;  // Empty for this user's own state.
  };

  [[nodiscard]] static std::string user_of(const Use& use);
  [[nodiscard]] static std::string servers_of(const Use& use);

  std::vector<Use> uses_;
};

}  // namespace dexlock
