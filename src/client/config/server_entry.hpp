// One entry of lock_servers, taken apart:
//   HOST | [USER@]HOST[:PORT] | [USER@][V6ADDRESS][:PORT] | ssh://[USER@]HOST[:PORT][/PATH] |
//   dir:/PATH | unix:/PATH | tcp://HOST:PORT | tls://HOST:PORT |
//   etcd://HOST:PORT,HOST:PORT... | etcds://HOST:PORT,HOST:PORT... |
//   postgresql://USER@HOST:PORT/DATABASE | kubernetes://NAMESPACE
//
// Invariants:  user_host never begins with '-' and holds nothing that a shell or ssh's own option
//              parser would take for more than a name; path holds no control byte.
// Threads:     pure functions.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dexlock/error.hpp"
#include "net/socket_address.hpp"

namespace dexlock {

struct ServerEntry {
  enum class Kind { ssh, dir, socket, etcd, postgresql, kubernetes };

  Kind kind{};
  std::string shown;      // as written, but never with a password
  std::string user_host;  // ssh: the destination word, an IPv6 address without brackets
  std::optional<int> port;
  std::string path;  // dir: an absolute path; ssh: instead of remote_path, or empty
  SocketAddress socket = {};
  std::vector<std::string> endpoints = {};  // etcd: HOST:PORT
  bool etcd_tls = false;
  std::string address = {};  // The adapter of a compare-and-swap store gets this. Never print it.
  std::chrono::milliseconds max_timeout{};  // This limits leases on PostgreSQL.

  [[nodiscard]] bool is_cas() const { return kind == Kind::postgresql || kind == Kind::kubernetes; }
  // Returns "etcd", "PostgreSQL" or "Kubernetes", which are the only members of their groups and
  // have no epochs. For other servers, it returns an empty text.
  [[nodiscard]] std::string_view external_store() const;

  friend bool operator==(const ServerEntry&, const ServerEntry&) = default;
};

// True when both lead to the same place in the same way, however they are written.
bool is_same_place(const ServerEntry& a, const ServerEntry& b);

// bad_config, in one line that quotes the entry.
Result<ServerEntry> parse_server_entry(std::string_view text);
Result<std::vector<ServerEntry>> parse_server_entries(const std::vector<std::string>& texts);

}  // namespace dexlock
