#include "client/config/client_context.hpp"

#include <fmt/format.h>

#include <optional>
#include <utility>

#include "base/try.hpp"
#include "client/config/hidden_config.hpp"
#include "client/config/remembered_servers.hpp"
#include "os/platform/clock.hpp"

namespace dexlock {
namespace {

// What this host has saved is then about a group that the operator has replaced.
bool names_another_group(const ClientContext& context) {
  const auto saved = context.config.group ? context.memory.group() : std::nullopt;
  return saved && !context.config.names_group(saved);
}

}  // namespace

Result<ClientContext> ClientContext::load(const ConfigPlaces& places) {
  TRY(check_lease_clock());
  TRY_ASSIGN(auto config, load_config(places));
  choose_place(config);
  TRY_ASSIGN(auto paths, local_paths_for(places));
  config.state_dir = paths.state_dir;
  HostMemory memory = memory_of_servers(paths.state(), config);
  if (config.of_client) {
    memory.use_for_client();
  }
  ClientContext context{std::move(config), std::move(paths), std::move(memory)};
  context.binding = GroupBinding(places, context.config, context.memory);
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
  binding.save(begins_anew);
  return warnings;
}

}  // namespace dexlock
