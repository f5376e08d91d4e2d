// Reads a lock once, so that a later request can count its holders' silence from this moment.
//
// Threads: the event loop's.
#pragma once

#include <string>

#include "client/engine/async_operation.hpp"
#include "client/engine/engine.hpp"

namespace dexlock {

// Returns what this host has seen of the lock, including this read, and changes nothing.
[[nodiscard]] OperationHandle start_observation(Engine& engine, std::string name,
                                                Completion<SeenLock> done);

}  // namespace dexlock
