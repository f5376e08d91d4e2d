// `dex-lock supervise`, which runs the command of Python's lock.run() under a lock that an agent
// holds. It stops the command as `run` does, and leaves none of its processes behind.
//
//   dex-lock supervise DEADLINES CALLER TIMEOUT_MS STOP_TIMEOUT_MS LIMIT_MS|- COMMAND...
//
// DEADLINES is the nonblocking read end of the FIFO of the agent's `follow` request. CALLER is a
// socket. End-of-file on either one stops the command. When all processes are gone, CALLER receives
// one line: `exit CODE` (negative for a signal), `errno NUMBER`, `timeout` or `lost`.
//
// Threads: one.
#pragma once

#include <span>
#include <string>

namespace dexlock {

[[nodiscard]] int supervise_command(std::span<const std::string> words);

}  // namespace dexlock
