// The additional writes for a lock that moves to or from a compare-and-swap store.
//
// Threads: the event loop's. A handler may be called from inside the call.
#pragma once

#include <string>

#include "client/backends/cas/cas_lock.hpp"

namespace dexlock {

// A lock as its key has it at `version`.
struct MovingLock {
  CasRoot root;
  std::string key;
  RegistryPlace registry;
  std::string version;
  StoredLock stored;
};

// Marks the lock in the registry if it has moved, and then waits for the standbys. It may write the
// lock's key, but leaves the record unchanged.
void secure_moving_lock(const CasPlace& place, const MovingLock& lock,
                        const CasStore::Handler<void>& handler);

// Removes the lock's mark from `shard`, and writes both the key and the shard.
void unmark_moved_lock(const CasPlace& place, const MovingLock& lock, CasCatalog::Shard shard,
                       const CasStore::Handler<CasWritten>& handler);

}  // namespace dexlock
