#include "client/config/remembered_servers.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdlib>
#include <set>
#include <string>
#include <vector>

#include "client/backends/kubernetes/cluster_choice.hpp"

namespace dexlock {
namespace {

// These variables complete a URL, so they can make it lead to another table.
std::string postgresql_variables() {
  std::string text;
  for (const char* name :
       {"PGHOST", "PGHOSTADDR", "PGPORT", "PGDATABASE", "PGUSER", "PGSERVICE", "PGOPTIONS"}) {
    if (const char* value = std::getenv(name)) {
      text += fmt::format(" {}={}", name, value);
    }
  }
  return text;
}

std::string servers_text(const Config& config, const std::string& remote_path) {
  std::vector<std::string> entries;
  for (const ServerEntry& entry : config.servers) {
    // Below another prefix of the same cluster is another group.
    const bool etcd = entry.kind == ServerEntry::Kind::etcd;
    entries.push_back(etcd ? entry.shown + ' ' + config.etcd_prefix : entry.shown);
    if (entry.kind == ServerEntry::Kind::postgresql) {
      entries.back() += postgresql_variables();
    }
  }
  std::ranges::sort(entries);
  std::string servers = remote_path + '\n';
  for (const std::string& entry : entries) {
    servers += entry + '\n';
  }
  return servers;
}

// For people: the directory of an ssh server, relative to the login directory of whom it names.
std::string directory_on(const ServerEntry& entry, const std::string& remote_path) {
  const std::filesystem::path path = entry.path.empty() ? remote_path : entry.path;
  const auto at = entry.user_host.find('@');
  const std::filesystem::path normal = path.lexically_normal();
  const std::string text = normal.has_filename() ? normal : normal.parent_path();  // without a /
  return path.is_absolute() || at == std::string::npos
             ? text
             : '~' + entry.user_host.substr(0, at) + '/' + text;
}

KnownPlaces places_of(const StatePath& state_dir, const Config& config) {
  std::vector<std::string> hosts;
  std::set<std::string> places;
  for (const ServerEntry& entry : config.servers) {
    if (entry.kind == ServerEntry::Kind::ssh) {
      const auto host = entry.user_host.substr(entry.user_host.find('@') + 1);
      hosts.push_back(host + ':' + std::to_string(entry.port.value_or(22)));
      places.insert(directory_on(entry, config.remote_path.path));
    } else {
      hosts.push_back(entry.shown);
      if (entry.kind == ServerEntry::Kind::etcd) {
        places.insert(config.etcd_prefix);
      }
    }
  }
  if (places.empty()) {
    return {};
  }
  std::ranges::sort(hosts);
  const std::string usual = RemotePath().path;
  return {state_dir / "groups",
          fmt::format("{}", fmt::join(hosts, "\n")),
          fmt::format("{}", fmt::join(places, ", ")),
          {HostMemory::group_file(state_dir, servers_text(config, usual)), usual}};
}

}  // namespace

HostMemory memory_of_servers(const StatePath& state_dir, const Config& config) {
  // One address can lead to several clusters, and several addresses to the same one.
  if (has_server(config, ServerEntry::Kind::kubernetes)) {
    // Without a choice, this must not find the unreliable group that 0.3.0 saved for the address.
    const std::string cluster = chosen_cluster(config);
    return {state_dir,
            cluster.empty() ? config.servers.front().shown : cluster,
            {},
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

  return {state_dir,
          servers_text(config, path.path),
          formerly,
          places_of(state_dir, config),
          shown_names(config),
          config.embedded_default ? (standard_config_places().user_dir / "lock_servers").native()
                                  : config.list};
}

}  // namespace dexlock
