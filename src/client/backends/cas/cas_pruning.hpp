// Removes unused locks from a compare-and-swap store, so that their tokens keep increasing.
//
// Threads: the event loop's.
#pragma once

#include "client/backends/cas/cas_lock.hpp"

namespace dexlock {

// Replies with 1 for each lock that was removed. It keeps a lock that has been used since the plan.
void remove_cas_locks(const CasPlace& place, RemoveRecords step, Link::ToldHandler handler);

}  // namespace dexlock
