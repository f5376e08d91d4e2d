#include "client/config/client_context.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/try.hpp"
#include "client/config/cluster_switch.hpp"
#include "client/config/hidden_config.hpp"
#include "client/config/remembered_servers.hpp"
#include "client/host/used_groups.hpp"
#include "client/host/warn.hpp"
#include "os/platform/clock.hpp"

namespace dexlock {
namespace {

std::optional<std::string> second_group_warning(const ClientContext& context, const Group& group) {
  // The local store, another directory and another cluster have warnings of their own.
  if (context.config.of_client || context.config.embedded_default ||
      (context.memory.group() && !context.memory.has_stale_marker()) || context.memory.news() ||
      cluster_switch_warning(context)) {
    return std::nullopt;
  }
  auto used = other_groups(context.paths);
  std::erase_if(used, [](const UsedGroup& other) { return other.only_clients; });
  if (used.empty() || std::ranges::find(used, group.id, &UsedGroup::id) != used.end()) {
    return std::nullopt;
  }
  const auto other = parse_server_entries(used.front().servers);
  const bool needs_migration =
      !all_servers(context.config, &Capabilities::changes_members) ||
      (other && other->size() == 1 && !other->front().capabilities.changes_members);
  return fmt::format(
      "warning: the locks on {} are separate from those on {} | this host has now used both "
      "groups, and two jobs can hold the same lock, one in each group | if you meant to move the "
      "locks, stop the jobs that use the new servers, then run dex-lock {} to see the "
      "next steps | if dex-lock migrate has already moved all of them, you can ignore this warning",
      fmt::join(shown_names(context.config), " "), used_group_text(used.front()),
      needs_migration ? "migrate --help" : "reconfigure");
}

// What this host has saved is then about a group that the operator has replaced.
bool names_another_group(const ClientContext& context) {
  const auto saved = context.config.group ? context.memory.group() : std::nullopt;
  return saved && !context.config.names_group(saved);
}

}  // namespace

Result<ClientContext> ClientContext::load(const ConfigPlaces& places) {
  TRY(check_lease_clock());
  TRY_ASSIGN(auto config, load_config(places));
  const bool has_chosen = choose_place(config);
  TRY_ASSIGN(auto paths, local_paths_for(places));
  config.state_dir = paths.state_dir;
  HostMemory memory = memory_of_servers(paths.state(), config);
  if (config.of_client) {
    memory.use_for_client();
  }
  ClientContext context{std::move(config), std::move(paths), std::move(memory)};
  if (const auto warning = has_chosen ? cluster_switch_warning(context) : std::nullopt) {
    warn_once(*warning);
  }
  context.ignored = ignored_configs(places, context.config, context.paths.state());
  return context;
}

Config ClientContext::present_config() const {
  Config present = config;
  if (const auto members = memory.members().instead_of_listed();
      members && !names_another_group(*this)) {
    present.servers = parse_server_entries(*members).value_or(config.servers);
  }
  return present;
}

Result<std::vector<std::string>> ClientContext::remember(const ReachedGroup& reached) const {
  std::vector<std::string> warnings;
  if (auto warning = second_group_warning(*this, reached.group)) {
    warnings.push_back(std::move(*warning));
  }
  if (reached.formed && is_single_network_address(config)) {
    warnings.push_back(single_server_warning(config.servers.front()));
  }
  if (config.group && !config.names_group(reached.group.id)) {  // Only --new-group gets this far.
    warnings.push_back(
        fmt::format("the lock servers have group {0}, but {1} names group {2}, so other commands "
                    "will refuse them | replace that ID with {0} on every client",
                    reached.group.id, config.group->origin, config.group->id));
  } else if (names_another_group(*this)) {
    memory.forget_former();
  }
  TRY(memory.remember_group(reached.group, reached.moved));
  note_cluster_use(*this);
  return warnings;
}

}  // namespace dexlock
