// Presents several held locks as one lease.
#pragma once

#include <memory>
#include <string>

#include "client/engine/engine_handle.hpp"
#include "client/ops/lease_set.hpp"

namespace dexlock {

// The lease has the token and the value of the member named `first`.
[[nodiscard]] LeasePointer lease_of_set(std::shared_ptr<EngineHandle> engine, LeaseSet set,
                                        const std::string& first);

}  // namespace dexlock
