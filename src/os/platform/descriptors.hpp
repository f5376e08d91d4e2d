// Pipes and sockets. Every descriptor that these functions return is closed on exec. A function
// that fails returns nothing or -1, and sets errno.
//
// Threads: any.
#pragma once

#include <sys/socket.h>
#include <sys/types.h>

#include <filesystem>
#include <optional>
#include <string>
#include <utility>

#include "os/platform/unique_fd.hpp"

namespace dexlock {

enum class Blocking { yes, no };
using FdPair = std::pair<UniqueFd, UniqueFd>;

// Returns the read end and the write end.
[[nodiscard]] std::optional<FdPair> open_pipe();
// These two open Unix domain sockets. `type` is SOCK_STREAM, for example.
[[nodiscard]] std::optional<FdPair> open_socket_pair(int type, Blocking blocking);
[[nodiscard]] UniqueFd open_local_socket(int type, Blocking blocking);
[[nodiscard]] UniqueFd accept_connection(int listener, Blocking blocking);

// Makes the kernel end a TCP connection whose peer has vanished, after about a minute. It has no
// effect on a Unix domain socket.
void end_when_peer_vanishes(int socket);

// The rest is used only if Abilities::passes_processes is true.

struct SocketPeer {
  uid_t user{};
  pid_t process{};
};
// Returns who was at the other end of a Unix domain socket when it connected or began to listen.
[[nodiscard]] std::optional<SocketPeer> socket_peer(int socket);
// Opens a directory that this user may not be allowed to list.
[[nodiscard]] UniqueFd open_directory_handle(const std::filesystem::path& directory);
// Returns a short path that leads to the open file or directory.
[[nodiscard]] std::string descriptor_path(int fd);

}  // namespace dexlock
