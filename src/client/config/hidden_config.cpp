#include "client/config/hidden_config.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <filesystem>
#include <system_error>
#include <utility>

#include "client/config/data_loss_advice.hpp"
#include "client/config/named_group.hpp"
#include "client/config/remembered_servers.hpp"
#include "os/platform/library_installations.hpp"

namespace dexlock {
namespace {

// A child of fork() inherits this value.
constinit std::atomic<bool> is_cpp_application = true;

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

bool have_one_known_group(const Config& a, const Config& b, const StatePath& state_dir) {
  const auto group = a.expected_group(memory_of_servers(state_dir, a).group());
  return group && group == b.expected_group(memory_of_servers(state_dir, b).group());
}

bool may_select_other_locks(const std::filesystem::path& dir, const ConfigPlaces& places,
                            const Config& used, const StatePath& state_dir) {
  auto other = read_lock_selection(dir, places.servers);
  if (!other || have_common_majority(used, *other)) {
    return false;
  }
  other->group = read_named_group(dir, places).value_or(std::nullopt);
  return !have_one_known_group(used, *other, state_dir);
}

std::vector<std::filesystem::path> directories_after(const Config& used,
                                                     const ConfigPlaces& places) {
  std::vector<std::filesystem::path> later;
  bool is_hidden = false;
  for (const auto& dir : {places.installation_dir, places.user_dir, places.system_dir}) {
    if (is_hidden && !dir.empty()) {
      later.push_back(dir);
    }
    std::error_code ignored;
    is_hidden = is_hidden || std::filesystem::absolute(dir, ignored) == used.source;
  }
  return later;
}

}  // namespace

std::vector<IgnoredConfig> ignored_configs(const ConfigPlaces& places, const Config& used,
                                           const StatePath& state_dir) {
  std::vector<IgnoredConfig> ignored;
  // No other file can change which locks a PostgreSQL URL with a schema selects.
  if (places.explicit_dir || used.embedded_default || (places.servers && places.lock_schema)) {
    return ignored;
  }
  const auto add = [&](const std::filesystem::path& dir, std::string problem, std::string remedy) {
    ignored.push_back({places, std::move(problem), std::move(remedy)});
    ignored.back().places.explicit_dir = dir;
  };
  for (const auto& dir : directories_after(used, places)) {
    if (may_select_other_locks(dir, places, used, state_dir)) {
      add(dir, fmt::format("{} is ignored because {} comes first", dir.native(), used.source),
          "stop this host's jobs and remove the directory that is wrong, or choose one, as with " +
              std::string(places.of_client ? "the Client's config_dir (configDir) "
                                           : "DEXLOCK_CONF=") +
              pasteable_word(dir));
    }
  }
  // Using that configuration instead would move the locks of programs that are already deployed.
  for (const auto& dir : library_config_dirs(places)) {
    if (may_select_other_locks(dir, places, used, state_dir)) {
      add(dir,
          fmt::format("this program ignores its installation's {} and uses {}", dir.native(),
                      used.origin()),
          fmt::format("to share that installation's locks, stop all copies of this program, and "
                      "set DEXLOCK_CONF={} | to keep them separate, set DEXLOCK_CONF to this "
                      "program's own configuration",
                      pasteable_word(dir)));
    }
  }
  return ignored;
}

std::vector<std::filesystem::path> library_config_dirs(const ConfigPlaces& places) {
  std::vector<std::filesystem::path> dirs;
  if (is_cpp_application && !places.of_client) {
    for (const auto& prefix : library_installations()) {
      dirs.push_back(prefix / "conf");
    }
  }
  return dirs;
}

void set_is_cpp_application(bool is_application) noexcept { is_cpp_application = is_application; }

}  // namespace dexlock
