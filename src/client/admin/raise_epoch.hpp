// Brings a group of lock servers to a later epoch with the same members, so that its tokens go on
// above those of another group.
//
// Threads: one.
#pragma once

#include "client/config/client_context.hpp"
#include "dexlock/error.hpp"
#include "lock/ids.hpp"

namespace dexlock {

// Errors: as Reconfiguration::run().
[[nodiscard]] Result<void> raise_epoch(const ClientContext& context, Epoch least);

}  // namespace dexlock
