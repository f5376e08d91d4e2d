// Where a user's keeper listens, and how a command starts it.
//
// The socket is `keeper-DIGEST` in the state directory. The keeper runs ssh for its callers, so the
// digest covers the version and the namespaces. A keeper dies with the service that has started it,
// and inherits its priority. If either is special, the digest covers it too, so that only the same
// service uses that keeper.
//
// Threads: any. Call share_ssh_sessions() before any other thread is started.
#pragma once

#include <chrono>
#include <filesystem>
#include <optional>
#include <string>

#include "dexlock/error.hpp"
#include "dexlock/one_shot.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock {

// Returns DEXLOCK_KEEPER_IDLE, or nothing if it is not a number of seconds.
[[nodiscard]] std::optional<std::chrono::seconds> keeper_idle_time();

// Makes all links of this process use the keeper, even without a KeeperAccess.
void share_ssh_sessions(std::optional<KeeperUse> use);
[[nodiscard]] const std::optional<KeeperUse>& keeper_of_process();

// Identifies the messages and the shell program. They must be the same on both sides of the socket.
[[nodiscard]] std::string keeper_protocol();

// Connects to the keeper, and starts it if `use` allows that. It never waits for the keeper.
// Errors: store_busy if another process is starting it, and io if there is none to be had.
[[nodiscard]] Result<UniqueFd> call_keeper(const std::filesystem::path& directory,
                                           const KeeperUse& use);

// Returns the socket of a keeper for all commands of this user.
// Errors: held_by_other if one is running, and io.
[[nodiscard]] Result<std::filesystem::path> listen_as_keeper(const std::filesystem::path& directory,
                                                             const std::string& version,
                                                             UniqueFd& listener);

// Returns true if the caller is this user, and sees the same files and network as this process.
[[nodiscard]] bool may_use_keeper(int socket);

}  // namespace dexlock
