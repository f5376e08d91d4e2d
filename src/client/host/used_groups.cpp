#include "client/host/used_groups.hpp"

#include <algorithm>
#include <functional>
#include <system_error>

#include "client/host/group_members.hpp"
#include "client/host/host_memory.hpp"

namespace dexlock {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kListDigestChars = 32;

StatePath moved_marker(const LocalPaths& paths, const std::string& group) {
  return paths.state() / "groups" / (group + ".moved");
}

bool is_local_store(const LocalPaths& paths, const std::vector<std::string>& servers) {
  constexpr std::string_view kPrefix = "dir:";
  if (servers.size() != 1 || !servers.front().starts_with(kPrefix)) {
    return false;
  }
  const fs::path dir = servers.front().substr(kPrefix.size());
  std::error_code ignored;
  return dir == paths.store_dir || fs::equivalent(dir, paths.store_dir, ignored);
}

// Version 0.1.0 saved no lists, but the name of the group's file shows which list led to it.
bool is_list_file_of_local_store(const LocalPaths& paths, const StatePath& file) {
  return file ==
         HostMemory::group_file(paths.state(), ".dex-lock\ndir:" + paths.store_dir.native() + '\n');
}

// Includes the groups whose locks have moved.
std::vector<UsedGroup> saved_groups(const LocalPaths& paths) {
  std::vector<UsedGroup> groups;
  for (const fs::path& path : paths.host->list(paths.state_dir / "groups")) {
    if (path.filename().native().size() != kListDigestChars || path.has_extension()) {
      continue;
    }
    const StatePath file(*paths.host, path);
    const auto id = HostMemory::group_in(file);
    if (!id) {
      continue;
    }
    auto group = std::ranges::find(groups, *id, &UsedGroup::id);
    if (group == groups.end()) {
      const auto servers = GroupMembers(file, {}, {}).of(*id);
      group = groups.insert(group, {.id = *id,
                                    .servers = servers.value_or(std::vector<std::string>()),
                                    .is_local = servers ? is_local_store(paths, *servers)
                                                        : is_list_file_of_local_store(paths, file),
                                    .last_used = fs::file_time_type::min()});
    }
    for (const StatePath& one : {file, file.with_suffix(".tokens"), file.with_suffix(".etcd")}) {
      const auto written = paths.host->written_at(one.path());
      group->last_used = std::max(group->last_used, written.value_or(group->last_used));
    }
  }
  std::ranges::sort(groups, std::greater(), &UsedGroup::last_used);
  return groups;
}

// Returns the group that has the locks of the group `id` now.
std::string final_group(const LocalPaths& paths, std::string id) {
  constexpr int kMovesMax = 16;
  for (int moves = 0; moves < kMovesMax; ++moves) {
    const auto next = HostMemory::group_in(moved_marker(paths, id));
    if (!next) {
      break;
    }
    id = *next;
  }
  return id;
}

}  // namespace

std::vector<UsedGroup> other_groups(const LocalPaths& paths, const std::string& except) {
  std::vector<UsedGroup> groups = saved_groups(paths);
  std::erase_if(groups, [&](const UsedGroup& group) {
    return group.id == except || final_group(paths, group.id) != group.id;
  });
  return groups;
}

Result<void> note_group_moved(const LocalPaths& paths, const std::string& from,
                              const std::string& to) {
  moved_marker(paths, to).remove();
  return from == to ? Result<void>() : moved_marker(paths, from).replace(to + '\n');
}

}  // namespace dexlock
