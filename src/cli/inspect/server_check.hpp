// Finds the lock servers that are down, for `check --warnings`.
//
// Threads: any.
#pragma once

#include <chrono>
#include <string>
#include <vector>

namespace dexlock {

// Returns one text for each server that is unreachable or does not vote. Unlike the check of a job,
// this waits for every server, so that a slow one is not reported. It writes nothing.
[[nodiscard]] std::vector<std::string> lock_server_warnings(std::chrono::milliseconds patience);

}  // namespace dexlock
