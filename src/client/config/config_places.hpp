// Where a configuration may stand, in the order in which it is looked for.
//
// Threads: any; reads the environment.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

#include "client/host/local_paths.hpp"

namespace dexlock {

struct ConfigPlaces {
  std::optional<std::filesystem::path>
      explicit_dir;                        // $DEXLOCK_CONF, where it is set, even if empty
  std::filesystem::path installation_dir;  // an empty path is not looked at
  std::filesystem::path user_dir;
  std::filesystem::path system_dir;
  std::filesystem::path program_dir;     // no configuration is read there
  std::optional<std::string> servers{};  // $DEXLOCK_SERVERS, in place of the file lock_servers
  std::optional<std::string> local{};    // $DEXLOCK_LOCAL, unless it is empty or 0.
  // If a systemd unit hides the user's directory, this names it, and user_dir is empty.
  std::filesystem::path hidden_user_dir{};
  // The options of a Client, in any language, have set explicit_dir, servers and local.
  bool of_client = false;
  std::optional<std::filesystem::path> state_dir{};  // This replaces $DEXLOCK_STATE.
  std::optional<std::string> group{};                // $DEXLOCK_GROUP, or the Client's option.
  std::optional<std::string> lock_schema{};          // Only a Client has this option.
};

// $DEXLOCK_CONF; conf/ beside the directory of the running program; $XDG_CONFIG_HOME/dex-lock or
// ~/.config/dex-lock; /etc/dex-lock.
ConfigPlaces standard_config_places();
// Returns the same directories, but ignores the variables that select locks.
ConfigPlaces default_config_places(std::optional<std::filesystem::path> explicit_dir);

[[nodiscard]] Result<LocalPaths> local_paths_for(const ConfigPlaces& places);

// Returns an error if `user_dir` is inside another user's directory that this user cannot enter.
// That happens when a worker drops its privileges and keeps root's HOME.
[[nodiscard]] std::optional<Error> foreign_home_error(const ConfigPlaces& places);

// A file that somebody has written as a part of the configuration, and that is not read: it has
// another name, or is in another directory. Who passes it over locks somewhere else than the other
// hosts, and nobody notices.
// One in `dir` with nearly that name: lock_servers.txt, LOCK_SERVERS, lock-servers. A copy such as
// lock_servers.bak or lock_servers~ is none.
std::optional<std::filesystem::path> misnamed_file(const std::filesystem::path& dir,
                                                   std::string_view name);

// A file lock_servers in a directory that is easily taken for `dir`, one of `places`.
std::optional<std::filesystem::path> misplaced_list(const ConfigPlaces& places,
                                                    const std::filesystem::path& dir);

}  // namespace dexlock
