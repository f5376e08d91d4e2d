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

#include "client/backends/backend.hpp"
#include "client/backends/capabilities.hpp"
#include "dexlock/error.hpp"
#include "net/socket_address.hpp"

namespace dexlock {

struct ServerEntry {
  const Backend* backend = nullptr;
  Capabilities capabilities = {};
  std::string shown;      // as written, but never with a password
  std::string user_host;  // ssh: the destination word, an IPv6 address without brackets
  std::optional<int> port;
  std::string path;  // dir: an absolute path; ssh: instead of remote_path, or empty
  SocketAddress socket = {};
  std::vector<std::string> endpoints = {};  // etcd: HOST:PORT
  bool uses_tls = false;                    // The connection uses the files in Config::tls.
  std::string address = {};  // The adapter of a compare-and-swap store gets this. Never print it.
  std::chrono::milliseconds max_timeout{};  // This limits leases on PostgreSQL.

  friend bool operator==(const ServerEntry&, const ServerEntry&) = default;
};

// True when both lead to the same place in the same way, however they are written.
bool is_same_place(const ServerEntry& a, const ServerEntry& b);

// bad_config, in one line that quotes the entry.
Result<ServerEntry> parse_server_entry(std::string_view text);
Result<std::vector<ServerEntry>> parse_server_entries(const std::vector<std::string>& texts);

// The backends' parsers use these. The errors quote the entry without its passwords.
[[nodiscard]] std::unexpected<Error> refuse_entry(std::string_view entry, std::string_view why);
// This is for a reason that quotes a part of the entry, which could be a part of a password.
[[nodiscard]] std::unexpected<Error> refuse_entry_part(std::string_view entry,
                                                       std::string_view why);
// Returns advice that lists every form of address.
[[nodiscard]] std::string address_forms();

// Some schemes name a driver, as postgresql+psycopg, jdbc:postgresql and postgis do. This returns
// PostgreSQL's own scheme for those, and any other text unchanged.
[[nodiscard]] std::string_view without_driver(std::string_view scheme);

}  // namespace dexlock
