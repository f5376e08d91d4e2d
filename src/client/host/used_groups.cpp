#include "client/host/used_groups.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <functional>
#include <system_error>

#include "client/host/group_members.hpp"
#include "client/host/host_memory.hpp"
#include "client/host/known_tokens.hpp"
#include "client/host/used_names.hpp"
#include "protocol/record/key_file_name.hpp"

namespace dexlock {
namespace {

namespace fs = std::filesystem;

constexpr std::size_t kListDigestChars = 32;
constexpr std::size_t kSeenFileBytesMax = std::size_t{256} * 1024;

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
    group->only_clients = group->only_clients && HostMemory::client_marker(file).exists();
    group->token_files.push_back(file.with_suffix(".tokens"));
    for (const StatePath& one : {file, group->token_files.back(), file.with_suffix(".etcd")}) {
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

std::vector<UsedGroup> groups_on_servers(const LocalPaths& paths, const std::string& local_group) {
  const std::vector<UsedGroup> saved = saved_groups(paths);
  std::vector<UsedGroup> groups;
  for (const UsedGroup& group : saved) {
    const auto home = std::ranges::find(saved, final_group(paths, group.id), &UsedGroup::id);
    const UsedGroup& now = home != saved.end() ? *home : group;
    if (!now.is_local && now.id != local_group) {
      groups.emplace_back(group).servers = now.servers;
    }
  }
  return groups;
}

bool has_used_lock(const LocalPaths& paths, const UsedGroup& group, const std::string& name) {
  const std::string lock_file = key_file_name(name);
  bool moved = false;
  std::vector<std::string> seen_names{lock_file};
  for (const StatePath& file : group.token_files) {
    const KnownTokens tokens(file);
    if (const auto token = tokens.find(lock_file); token && token->group == group.id) {
      return true;
    }
    moved = moved || tokens.has_moved(lock_file);
    seen_names.push_back(HostMemory::client_seen_name(file.path().stem().native(), lock_file));
  }
  // No tokens are saved for etcd, and version 0.1.0 saved none. The group that this file names is
  // still correct after a reboot, unlike the rest of the file.
  return !moved && std::ranges::any_of(seen_names, [&](const std::string& seen_name) {
    const auto seen = (paths.state() / "seen" / seen_name).read(kSeenFileBytesMax);
    return (seen && seen->contains("\ngroup " + group.id + ' ')) ||
           is_used_name(paths.state(), group.id, seen_name);
  });
}

Result<void> note_group_moved(const LocalPaths& paths, const std::string& from,
                              const std::string& to) {
  moved_marker(paths, to).remove();
  return from == to ? Result<void>() : moved_marker(paths, from).replace(to + '\n');
}

void note_lock_moved(const LocalPaths& paths, const std::string& from, const std::string& name) {
  for (const UsedGroup& group : saved_groups(paths)) {
    if (group.id == from || final_group(paths, group.id) == from) {
      for (const StatePath& file : group.token_files) {
        KnownTokens(file).note_moved(key_file_name(name), group.id);
      }
    }
  }
}

std::string used_group_text(const UsedGroup& group) {
  if (group.is_local) {
    return "this user's local store";
  }
  return group.servers.empty() ? "group " + group.id
                               : fmt::format("{}", fmt::join(group.servers, " "));
}

}  // namespace dexlock
