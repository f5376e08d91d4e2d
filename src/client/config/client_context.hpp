// What every client call needs first: the configuration, this user's places, and what this host
// remembers of the configured servers.
//
// Threads: plain value.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/config/config.hpp"
#include "client/config/group_binding.hpp"
#include "client/config/hidden_config.hpp"
#include "client/host/host_memory.hpp"
#include "client/host/local_paths.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

// What a host saves about the group that a cluster has reached.
struct ReachedGroup {
  Group group;          // If `moved` is set, it has the addresses that the cluster uses.
  bool moved = false;   // These addresses differ from those that the cluster started with.
  bool formed = false;  // The cluster took part in forming the group.
};

struct ClientContext {
  Config config;
  LocalPaths paths;
  HostMemory memory;
  GroupBinding binding = {};
  bool begins_anew = false;                 // whatever group is remembered: a new one may be formed
  std::vector<IgnoredConfig> ignored = {};  // See admit_request().

  [[nodiscard]] static Result<ClientContext> load(
      const ConfigPlaces& places = standard_config_places());

  // With the members that the group has by now, as far as this host has heard.
  [[nodiscard]] Config present_config() const;
  // Returns the only group that may be used, if the configuration has changed since its last use.
  [[nodiscard]] std::optional<FormerGroup> former_group() const {
    return begins_anew ? std::nullopt : binding.former(config);
  }
  // Saves the group that the list has led to. Returns the warnings that are due if this host has
  // just formed the group.
  [[nodiscard]] Result<std::vector<std::string>> remember(const ReachedGroup& reached) const;
};

}  // namespace dexlock
