// What the user configured: the lock servers and how to reach them.
//
// Read from the first of these directories that holds any of the files lock_servers, remote_path,
// sshopt, options: $DEXLOCK_CONF (then no other is looked at), the installation's conf/, the
// user's, the system's. It is an error if none does. Only DEXLOCK_LOCAL selects the local store.
//
// Invariants:  servers is neither empty nor longer than kServersMax and holds no place twice. What
//              is there but wrong is always an error: passing over a damaged configuration to the
//              next one would let two callers use different servers, each holding "the" lock.
// Threads:     any; reads environment and files.
#pragma once

#include <chrono>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "client/config/config_places.hpp"
#include "client/config/remote_path.hpp"
#include "client/config/server_entry.hpp"
#include "dexlock/error.hpp"
#include "net/tls_context.hpp"
#include "protocol/record/quorum.hpp"

namespace dexlock {

// See named_group.hpp.
struct NamedGroup {
  std::string id;
  std::string origin;  // The file, variable or option that contains the ID.

  friend bool operator==(const NamedGroup&, const NamedGroup&) = default;
};

struct Config {
  std::vector<ServerEntry> servers;
  RemotePath remote_path;
  std::vector<std::string> ssh_options;
  std::string source;             // the directory it was read from, or else the variable, or ""
  std::string list;               // what names the servers: a file or a variable
  bool embedded_default = false;  // DEXLOCK_LOCAL or a Client has selected the local store.
  bool allow_unsynced = false;
  // ClientContext sets this, because a Client can choose it. If it is empty, the usual one applies.
  std::filesystem::path state_dir{};
  bool fast_ballots = true;
  TlsFiles tls;                          // for tls:// and etcds:// servers; absolute
  std::filesystem::path etcd_user_file;  // absolute
  std::string etcd_prefix = "/dex-lock/v1/";
  std::chrono::seconds etcd_idle = std::chrono::hours(24 * 30);
  std::vector<std::string> warnings;  // each one line
  bool of_client = false;             // See ConfigPlaces.
  std::optional<NamedGroup> group{};

  // Returns the directory, variable or option that the servers come from.
  [[nodiscard]] const std::string& origin() const { return list.contains('/') ? source : list; }
  // Returns the group that the servers must belong to. `saved` is the one that this host last used.
  [[nodiscard]] std::optional<std::string> expected_group(
      const std::optional<std::string>& saved) const {
    return group ? group->id : saved;
  }
  [[nodiscard]] bool names_group(const std::optional<std::string>& id) const {
    return group && group->id == id;
  }

  friend bool operator==(const Config&, const Config&) = default;
};

// bad_config: one line that names the file or entry and what to do.
Result<Config> load_config(const ConfigPlaces& places);
// Returns true if load_config() fails only because nothing says where the locks are.
[[nodiscard]] bool lacks_config(const ConfigPlaces& places);

// Reads the settings in `dir` that select locks, and does not check credentials. `servers` is the
// value of DEXLOCK_SERVERS. Returns nothing if `dir` has no configuration or an unreadable list,
// and a Config without servers if the list is invalid.
[[nodiscard]] std::optional<Config> read_lock_selection(const std::filesystem::path& dir,
                                                        const std::optional<std::string>& servers);

[[nodiscard]] std::vector<std::string> shown_names(const Config& config);

// Returns each backend once, in the order of all_backends().
[[nodiscard]] std::vector<const Backend*> backends_of(const Config& config);

[[nodiscard]] bool any_server(const Config& config, bool Capabilities::*capability);
[[nodiscard]] bool all_servers(const Config& config, bool Capabilities::*capability);

[[nodiscard]] StoreWording store_wording(const Config& config);

// The environment variables that the configured kinds of servers depend on.
struct StoreVariables {
  std::vector<std::string> destination;  // These can make equal configurations differ in locks.
  std::vector<std::string> login;
};
[[nodiscard]] StoreVariables store_variables(const Config& config);

// These call the backend of the first server, because only an external store has a choice.
bool choose_place(Config& config);
[[nodiscard]] ChosenPlace chosen_place(const Config& config);

// Fails with bad_config if the lock server does not allow a lease of this length, which is the
// timeout plus the stop timeout.
[[nodiscard]] Result<void> check_max_timeout(const Config& config,
                                             std::chrono::milliseconds length);

// Returns true if the list consists of one SSH, TCP or TLS server.
[[nodiscard]] bool is_single_network_address(const Config& config);

// Returns the warning that a group of this one server has no redundancy.
std::string single_server_warning(const ServerEntry& server);

// A list as the file lock_servers has it. `source`: for the error, what it stands in.
Result<std::vector<ServerEntry>> parse_servers(const std::filesystem::path& source,
                                               std::string_view text);

// Says whose programs the locks keep apart, in one line: the end of "lock scope: ...".
[[nodiscard]] std::string lock_scope_text(const Config& config);

}  // namespace dexlock
