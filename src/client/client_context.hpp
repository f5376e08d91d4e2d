// What every client call needs first: the configuration, this user's places, and what this host
// remembers of the configured servers.
//
// Threads: plain value.
#pragma once

#include <string>
#include <vector>

#include "client/cluster.hpp"
#include "client/config/config.hpp"
#include "client/host/host_memory.hpp"
#include "client/host/local_paths.hpp"
#include "client/local_fallback.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

struct ClientContext {
  Config config;
  LocalPaths paths;
  HostMemory memory;
  bool begins_anew = false;  // whatever group is remembered: a new one may be formed
  LocalFallback fallback = {};

  [[nodiscard]] static Result<ClientContext> load(
      const ConfigPlaces& places = standard_config_places());
  // Loads the context for a call about the lock `name`, and applies admit() to it.
  [[nodiscard]] static Result<ClientContext> load_for(const std::string& name);

  // Refuses the lock `name`, or prints a warning, if it would be a local lock by mistake.
  [[nodiscard]] Result<void> admit(const std::string& name) const;

  // With the members that the group has by now, as far as this host has heard.
  [[nodiscard]] Config present_config() const;
  [[nodiscard]] ClusterOptions cluster_options() const;
  // Saves the group that the list has led to. Returns the warnings that are due if this host has
  // just formed the group, or uses it for the first time.
  [[nodiscard]] Result<std::vector<std::string>> remember(const ReachedGroup& reached) const;
};

}  // namespace dexlock
