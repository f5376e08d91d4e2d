// What the library has observed of the lock servers, for `run`, the agent and failover.
//
// Threads: any, except the library's own.
#pragma once

#include <chrono>
#include <functional>
#include <string>

#include "dexlock/lease.hpp"

namespace dexlock {

// Returns what the servers have reported while a renewal is overdue, with " | " before each.
[[nodiscard]] std::string renewal_problems(const Lease& lease);
// Returns Lease::loss() without the lines about single servers.
[[nodiscard]] std::string loss_summary(const Lease& lease);

// Returns `usual`, or more if the open connections of this process have been too slow for that.
[[nodiscard]] std::chrono::milliseconds limit_for_servers(std::chrono::milliseconds usual);

// Returns a function that reports whether another valid configuration has replaced the current one.
[[nodiscard]] std::function<bool()> watch_configuration();

}  // namespace dexlock
