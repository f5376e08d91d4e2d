// Implements `dex-lock restored` for a store with Restore::raises_epoch.
//
// Threads: as admin.hpp.
#pragma once

#include <cstdint>

#include "client/config/client_context.hpp"
#include "client/engine/runtime.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

// Moves the group to an epoch after its stored one and after that of the token `above`. It does not
// wait for holders that the snapshot lacks, so the operator has to stop them first.
[[nodiscard]] Result<void> raise_restored_epoch(Runtime& runtime, const ClientContext& context,
                                                std::uint64_t above);

}  // namespace dexlock
