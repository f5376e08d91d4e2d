// Records in the destination of `migrate --all` where its locks come from. Hosts that have used the
// source then accept the destination, even after the source has been switched off.
//
// Threads: the call blocks in Runtime::run_until(), so the event loop must not make it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/config/client_context.hpp"
#include "client/engine/runtime.hpp"
#include "dexlock/maintenance.hpp"

namespace dexlock {

class MigrationSide;

// This host must have saved the group of `source`.
[[nodiscard]] Result<void> publish_move(const ClientContext& source, MigrationSide& target);

// Does begin_migration() and then publish_move(), over the same connections.
[[nodiscard]] Result<std::vector<std::string>> begin_published_migration(
    Runtime& runtime, const ClientContext& source, const ClientContext& target,
    const MigrationOptions& options, Remarks& remarks);

// Returns the destination's directory, if this host has begun a move from the group of `source`.
[[nodiscard]] std::optional<std::string> directory_of_move(const ClientContext& source);

// Undoes publish_move(), so that clients refuse the destination again. `target` is the result of
// loading directory_of_move(). It forms no group.
[[nodiscard]] Result<void> withdraw_move(Runtime& runtime, const ClientContext& source,
                                         const Result<ClientContext>& target);

}  // namespace dexlock
