#include "client/config/remembered_servers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <string>
#include <vector>

namespace dexlock {
namespace {

std::string servers_text(const Config& config, const std::string& remote_path) {
  std::vector<std::string> entries;
  for (const ServerEntry& entry : config.servers) {
    entries.push_back(entry.backend->place(entry, config).key);
  }
  std::ranges::sort(entries);
  std::string servers = remote_path + '\n';
  for (const std::string& entry : entries) {
    servers += entry + '\n';
  }
  return servers;
}

}  // namespace

HostMemory memory_of_servers(const StatePath& state_dir, const Config& config) {
  // One address can lead to several clusters, and several addresses to the same one.
  if (any_server(config, &Capabilities::has_chosen_place)) {
    // Without a choice, this must not find the unreliable group that 0.3.0 saved for the address.
    const std::string cluster = chosen_place(config).text;
    return {state_dir,
            cluster.empty() ? config.servers.front().shown : cluster,
            {},
            shown_names(config),
            config.list};
  }
  const RemotePath& path = config.remote_path;
  std::vector<std::string> formerly;
  for (const std::string& misread : misread_paths(path.path)) {
    formerly.push_back(servers_text(config, misread));
  }
  if (!path.literal.empty()) {
    formerly.push_back(servers_text(config, path.literal));
  }

  HostMemory memory{state_dir, servers_text(config, path.path), formerly, shown_names(config),
                    config.embedded_default
                        ? (standard_config_places().user_dir / "lock_servers").native()
                        : config.list};
  for (const ServerEntry& entry : config.servers) {
    if (const auto key = entry.backend->place(entry, config).ambiguous_key; !key.empty()) {
      memory.inherit_tokens(fmt::format("{}\n{}\n", path.path, key));
    }
  }
  return memory;
}

}  // namespace dexlock
