// What a command and the keeper say to each other: one packet of text, with descriptors beside it.
//
//   command                            keeper
//   dex-lock-keeper 1 VERSION          dex-lock-keeper 1 VERSION
//   take PATTERN [EARLIEST_SINCE]      kept KEY SINCE REST GREETING  and four descriptors,
//                                      or: none PATTERN
//   keep KEY SINCE REST GREETING       (nothing) four descriptors come with it
//
// The descriptors are the connection: what ssh reads, what it writes, its stderr, its process. A
// fifth descriptor takes the report of a login that is still under way. SINCE is when the
// connection was made. The keeper does not interpret REST, which is the state of the session, or
// GREETING, which is the server's handshake and extends to the end of the packet.
//
// Threads: any.      Never does: wait, raise SIGPIPE, pass descriptors to children.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "client/backends/connection_pool.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock {

inline constexpr std::string_view kKeeperHello = "dex-lock-keeper 1 ";
// The GREETING of a connection whose login is still under way.
inline constexpr std::string_view kNotGreeted = "-";
inline constexpr std::size_t kKeeperMessageMax = 48 * 1024;
inline constexpr std::size_t kConnectionFds = 4;
inline constexpr std::size_t kKeeperFdsMax = kConnectionFds + 1;

struct KeeperMessage {
  std::string text;
  std::vector<UniqueFd> fds;
};

enum class Received { message, nothing, closed };

// False if it could not be sent whole.
[[nodiscard]] bool send_message(int socket, std::string_view text, std::span<const int> fds = {});

// `nothing`: not now. What is no packet of ours counts as closed.
[[nodiscard]] Received receive_message(int socket, KeeperMessage& message);

[[nodiscard]] bool send_kept(int socket, std::string_view verb, std::string_view key,
                             const KeptConnection& connection);
// Of a message with `verb`; nothing if it is not one.
struct NamedConnection {
  std::string key;
  KeptConnection connection;
};
[[nodiscard]] std::optional<NamedConnection> parse_kept(std::string_view verb,
                                                        KeeperMessage message);

}  // namespace dexlock
