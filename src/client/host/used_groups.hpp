// The groups of lock servers that one user has used on this host, according to the saved state.
// `reconfigure` consults them to find the servers whose locks it should move.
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
};

// Returns the groups other than `except`, most recently used first. Groups whose locks have moved
// to another group are left out.
[[nodiscard]] std::vector<UsedGroup> other_groups(const LocalPaths& paths,
                                                  const std::string& except = {});

// Records that all locks of the group `from` are now in the group `to`, so that other_groups() no
// longer returns `from`. If both are equal, the group counts as being in use again.
//
// A membership change needs no such record. The group keeps its ID, and
// HostMemory::remember_group() saves its new list.
[[nodiscard]] Result<void> note_group_moved(const LocalPaths& paths, const std::string& from,
                                            const std::string& to);

}  // namespace dexlock
