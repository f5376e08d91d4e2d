// What servers show of a lock, put into words for people and programs that look on.
//
// Threads: pure functions, but for the name of this host.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "dexlock/inspection.hpp"
#include "protocol/lease/timing.hpp"
#include "protocol/paxos/message.hpp"

namespace dexlock {

struct ShownState {
  State state;
  bool same_machine = false;  // whoever holds the lock there is on this machine
  std::size_t server = 0;     // of those that are configured
  Instant at;                 // received then
};

// By the newest record of `shown`; heartbeats and waiters of all of them. `servers`: so many are
// configured. HolderWatch decides whether a holder has lapsed.
[[nodiscard]] LockStatus lock_sight(const std::string& name, const std::vector<ShownState>& shown,
                                    std::size_t servers, const Instant& now, WallTime wall_now);

// Returns the record that lock_sight() describes.
[[nodiscard]] Record newest_shown_record(const std::vector<ShownState>& shown);

}  // namespace dexlock
