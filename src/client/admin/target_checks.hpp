// Checks that the servers of a new list can take over a group's locks. `reconfigure` runs these
// checks before it decides or seals anything.
//
// Threads: one.
#pragma once

#include "client/admin/blocking_queries.hpp"
#include "client/admin/known_locks.hpp"
#include "dexlock/error.hpp"
#include "register/group.hpp"

namespace dexlock {

// Fails if a store is listed twice, or is reserved for a group other than `group`.
[[nodiscard]] Result<void> check_stores_can_join(const BlockingQueries& target, const Group& group);

// Fails if a server cannot hold the locks: it has too little disk space, it is not writable, or it
// stores plain files and a lock has more holders than those allow.
[[nodiscard]] Result<void> check_capacity(BlockingQueries& target, const KnownLocks& locks);

// Returns true if any of the servers stores plain files.
[[nodiscard]] bool uses_plain_files(const BlockingQueries& servers);

}  // namespace dexlock
