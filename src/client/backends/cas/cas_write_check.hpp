// Tests whether this client could acquire a new lock in a compare-and-swap store. It creates,
// updates and deletes one fixed key, so an interrupted check leaves at most that key, which is not
// a lock. The next check removes it.
//
// Threads: the event loop's.
#pragma once

#include "client/backends/cas/cas_lock.hpp"

namespace dexlock {

void check_cas_writing(const CasPlace& place, CasStore::Handler<CommitTook> handler);

}  // namespace dexlock
