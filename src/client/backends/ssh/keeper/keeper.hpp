// The keeper owns a user's SSH sessions, and relays the requests of all commands over them. Like a
// network, it can delay or lose a message. Each command keeps its own deadlines and runs the
// protocol itself, and it logs in directly if the keeper is silent.
//
// Threads:     one.
// Never does:  know a lock, or wait for a caller or a server.
#pragma once

#include <chrono>
#include <filesystem>

#include "os/platform/unique_fd.hpp"

namespace dexlock {

// Serves until it has had no caller for `idle`, or for the longest time that a caller has wanted.
// It also ends once `socket` has been removed and its callers have left. It clears the environment
// of this process, because each ssh gets that of its caller.
void serve_as_keeper(UniqueFd listener, const std::filesystem::path& socket,
                     std::chrono::seconds idle);

}  // namespace dexlock
