// Reads the records of several locks before a client requests one of them, so that it can find the
// lock that its key has reserved.
//
// Threads: the event loop's. Any thread may request the stop.
#pragma once

#include <vector>

#include "client/engine/engine.hpp"
#include "client/ops/several_locks.hpp"

namespace dexlock {

// Returns the records in the order of `locks.names`. It waits through an outage for as long as
// `locks.options` allow.
[[nodiscard]] OperationHandle start_pool_read(Engine& engine, SeveralLocks locks,
                                              Completion<std::vector<Record>> done);

// Works like start_lease_pool(). If the client's key has reserved some of the locks, it acquires
// one of those.
[[nodiscard]] OperationHandle start_keyed_pool(Engine& engine, SeveralLocks locks,
                                               Completion<LeasePointer> done);

}  // namespace dexlock
