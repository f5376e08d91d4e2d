// Answers ListLocks from the listing of a compare-and-swap store. The listed values bypass CasLock,
// so they never count as a read of a lock, and never become the basis of a write.
//
// Threads: the event loop's.
#pragma once

#include "client/backends/cas/cas_lock.hpp"
#include "client/engine/link.hpp"

namespace dexlock {

// A store without batches cannot list in order, so its only page has all matching locks. `place`
// must live as long as its store.
void read_cas_page(const CasPlace& place, const ListLocks& asked, Link::ToldHandler handler);

}  // namespace dexlock
