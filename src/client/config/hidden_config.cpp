#include "client/config/hidden_config.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <system_error>

#include "client/config/remembered_servers.hpp"

namespace dexlock {
namespace {

bool is_same_lock_store(const ServerEntry& a, const Config& of_a, const ServerEntry& b,
                        const Config& of_b) {
  const ServerPlace first = a.backend->place(a, of_a);
  const ServerPlace second = b.backend->place(b, of_b);
  return first.directory == second.directory &&
         (first.host == second.host || first.key == second.key || is_same_place(a, b));
}

// A store belongs to one group. Lists that have a majority in common therefore lead to the same
// group, as they do after one server has been replaced.
bool have_common_majority(const Config& a, const Config& b) {
  const auto common = std::ranges::count_if(a.servers, [&](const ServerEntry& one) {
    return std::ranges::any_of(
        b.servers, [&](const ServerEntry& other) { return is_same_lock_store(one, a, other, b); });
  });
  return 2 * static_cast<std::size_t>(common) > std::max(a.servers.size(), b.servers.size());
}

bool have_led_to_one_group(const Config& a, const Config& b, const StatePath& state_dir) {
  const auto group = memory_of_servers(state_dir, a).group();
  return group && group == memory_of_servers(state_dir, b).group();
}

}  // namespace

bool selects_other_locks(const std::filesystem::path& dir, const ConfigPlaces& places,
                         const Config& used, const StatePath& state_dir) {
  const auto other = read_lock_selection(dir, places.servers);
  return other && !have_common_majority(used, *other) &&
         !have_led_to_one_group(used, *other, state_dir);
}

std::vector<std::string> hidden_config_warnings(const ConfigPlaces& places, const Config& used,
                                                const StatePath& state_dir) {
  std::vector<std::string> warnings;
  // No other file can change which locks a PostgreSQL URL with a schema selects.
  if (places.explicit_dir || used.embedded_default || (places.servers && places.lock_schema)) {
    return warnings;
  }
  bool is_hidden = false;
  for (const auto& dir : {places.installation_dir, places.user_dir, places.system_dir}) {
    std::error_code ignored;
    if (!is_hidden || dir.empty()) {
      is_hidden = is_hidden || std::filesystem::absolute(dir, ignored) == used.source;
      continue;
    }
    if (!selects_other_locks(dir, places, used, state_dir)) {
      continue;
    }
    warnings.push_back(fmt::format(
        "{0} is ignored because {1} comes first, and the two select different locks | a job that "
        "uses {0} can hold the same lock as this one | stop this host's jobs and remove the "
        "directory that is wrong, or choose one with {2}",
        dir.native(), used.source,
        places.of_client ? "the Client's config_dir (configDir)" : "DEXLOCK_CONF"));
  }
  return warnings;
}

}  // namespace dexlock
