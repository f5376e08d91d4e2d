// Acquires whichever of several locks is granted first. The client waits in the queues of all of
// them. It requests the next lock only when the previous one turns out to be held, so that usually
// only one is granted. Any other is released before the operation completes.
//
// Threads: the event loop's. Any thread may request the stop.
#pragma once

#include <string>
#include <vector>

#include "client/engine/runtime.hpp"
#include "client/ops/async_lease.hpp"

namespace dexlock {

// Requests `names` in the given order. They must pass check_names(). To cancel the operation, use
// `stop` and wait for the completion.
[[nodiscard]] OperationHandle start_lease_pool(Runtime& runtime, LeaseOptions options,
                                               std::vector<std::string> names, AcquireOne acquire,
                                               const std::stop_token& stop,
                                               Completion<LeasePointer> done);

}  // namespace dexlock
