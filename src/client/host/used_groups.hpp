// The groups of lock servers that one user has used on this host, according to the saved state.
// Commands consult them so that they never switch to a different set of locks silently.
//
// Threads: any. Never contacts a server.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "client/host/local_paths.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

struct UsedGroup {
  std::string id;
  std::vector<std::string> servers;  // Empty if only version 0.1.0 has used the group.
  bool is_local = false;             // The group is the user's private local store.
  std::filesystem::file_time_type last_used{};
  std::vector<StatePath> token_files;  // One for each list that led to the group.
  bool only_clients = true;            // See HostMemory::use_for_client().
};

// Returns the groups other than `except`, most recently used first. Groups whose locks have moved
// to another group are left out.
[[nodiscard]] std::vector<UsedGroup> other_groups(const LocalPaths& paths,
                                                  const std::string& except = {});

// Returns the groups whose locks are on lock servers now, including those that were migrated to
// other servers. Each is returned with the servers that have its locks now.
[[nodiscard]] std::vector<UsedGroup> groups_on_servers(const LocalPaths& paths,
                                                       const std::string& local_group);

// Returns true if this user has used the lock `name` in `group`, and has not moved it away since.
// The saved state has a size limit, so a name among many thousands can be forgotten.
[[nodiscard]] bool has_used_lock(const LocalPaths& paths, const UsedGroup& group,
                                 const std::string& name);

// Records that all locks of the group `from` are now in the group `to`, so that other_groups() no
// longer returns `from`. If both are equal, the group counts as being in use again.
//
// A membership change needs no such record. The group keeps its ID, and
// HostMemory::remember_group() saves its new list.
[[nodiscard]] Result<void> note_group_moved(const LocalPaths& paths, const std::string& from,
                                            const std::string& to);

// Records that the single lock `name` has moved from the group `from` to the local store.
void note_lock_moved(const LocalPaths& paths, const std::string& from, const std::string& name);

// Returns the group's servers, or another description of it, for a message.
[[nodiscard]] std::string used_group_text(const UsedGroup& group);

}  // namespace dexlock
