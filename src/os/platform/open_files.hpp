// Lists files that another process has open.
//
// Threads: any.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>
#include <vector>

namespace dexlock {

struct InputFile {
  int descriptor = -1;
  std::string path;
};

// Returns the regular files that the process has opened read-only and close-on-exec, ordered by
// descriptor. Returns nothing if this user or this system cannot list them.
[[nodiscard]] std::optional<std::vector<InputFile>> private_input_files(pid_t pid);

}  // namespace dexlock
