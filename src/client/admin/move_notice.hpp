// Records in the destination of `migrate --all` where its locks come from. Hosts that have used the
// source then accept the destination, even after the source has been switched off.
//
// Threads: the call blocks in Runtime::run_until(), so the event loop must not make it.
#pragma once

#include "client/config/client_context.hpp"
#include "client/engine/runtime.hpp"

namespace dexlock {

// This host must have saved the group of `source`.
[[nodiscard]] Result<void> publish_move(Runtime& runtime, const ClientContext& source,
                                        const ClientContext& target);

}  // namespace dexlock
