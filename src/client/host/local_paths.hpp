// Where this user's own files on this machine live: the state of one-shot commands and the embedded
// store.
//
// Invariants:  both directories are local (no network file system), named by the machine's id (a
//              home that several machines share gives each its own), and belong to this user alone.
//              A place that exists but is damaged is an error, never passed over: taking another
//              store instead would give one lock two holders. Only a place that cannot exist at all
//              (no home, no permission, a network file system) leads on to /var/tmp, which then
//              stays in use, even if the home appears later. A service may have a private /var/tmp,
//              so an existing store opens there, but no new one is created.
// Threads:     any; makes directories (mode 0700).
#pragma once

#include <sys/types.h>

#include <filesystem>
#include <functional>
#include <optional>
#include <string>

#include "client/host/host_state.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

struct LocalPaths {
  std::filesystem::path state_dir;  // exists
  std::filesystem::path store_dir;  // its parent exists; the store makes itself
  HostState* host = &system_host_state();
  // This is the usual directory if a service can only read it. The state is then kept elsewhere,
  // and no store may be, because the user's other jobs would not see it.
  std::optional<std::filesystem::path> read_only_dir{};

  [[nodiscard]] StatePath state() const { return {*host, state_dir}; }
  friend bool operator==(const LocalPaths&, const LocalPaths&) = default;
};

// What the choice depends on.
struct LocalPlaces {
  std::optional<std::filesystem::path>
      explicit_dir;  // $DEXLOCK_STATE, even if empty; no other is tried
  std::optional<std::filesystem::path> usual_dir;  // without the machine's id
  std::filesystem::path temporary_root;
  uid_t uid{};
  std::string machine;
  std::function<bool(const std::filesystem::path&)> is_on_network;
  // A container with a read-only root can write only here.
  std::optional<std::filesystem::path> memory_root = {};
  bool is_service = false;   // The process runs in a systemd unit.
  bool of_client = false;    // A Client's option may have set explicit_dir.
  bool needs_store = false;  // The caller takes local locks in store_dir.
};

LocalPlaces standard_local_places();

// bad_config or io: one line that names the directory and the remedy.
Result<LocalPaths> local_paths_in(const LocalPlaces& places);
Result<LocalPaths> local_paths();

}  // namespace dexlock
