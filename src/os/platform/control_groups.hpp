// Finds the control groups of processes. Only Linux has them.
//
// Threads: any.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

namespace dexlock {

struct OwnControlGroup {
  std::string mount_point;  // The cgroup v2 file system is mounted here.
  std::string path;         // This starts with a slash.
};

// Returns nothing if the system has no cgroup v2.
[[nodiscard]] std::optional<OwnControlGroup> own_control_group();

// Returns a line of the form ID:CONTROLLERS:PATH for each hierarchy.
[[nodiscard]] std::string read_control_groups(pid_t pid);

}  // namespace dexlock
