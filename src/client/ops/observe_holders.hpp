// Reads a lock, so that a later request can count its holders' silence from this moment.
//
// Threads: the event loop's.
#pragma once

#include <optional>
#include <string>

#include "client/engine/async_operation.hpp"
#include "client/engine/engine.hpp"

namespace dexlock {

// Returns `earlier` together with what the read shows. It changes nothing, and saves nothing.
[[nodiscard]] OperationHandle start_observation(Engine& engine, std::string name,
                                                std::optional<SeenLock> earlier,
                                                Completion<SeenLock> done);

}  // namespace dexlock
