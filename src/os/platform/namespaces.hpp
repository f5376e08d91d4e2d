// Tells whether two processes see the same files, network, processes and users.
//
// Threads: any.
#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

namespace dexlock {

// Returns the names of those namespaces of a process, by default of this one. The result is empty
// if the system has none, or if this user may not inspect the process.
[[nodiscard]] std::string namespaces_of(std::optional<pid_t> process = std::nullopt);

}  // namespace dexlock
