// Serves the callers that do not simply fail when their configuration has left its group. See
// config/group_binding.hpp. The functions contact the servers only after such a change.
//
// Threads: any. Each call blocks, and has an event loop of its own.
#pragma once

#include <chrono>
#include <string>

#include "client/config/client_context.hpp"

namespace dexlock {

// Returns the context that leads to `former`, or `context` itself if this host cannot get there. It
// contacts no server.
[[nodiscard]] ClientContext former_context(ClientContext context, FormerGroup former);

// Fails if the servers show within `limit` that requests for locks would be refused.
[[nodiscard]] Result<void> check_group_unchanged(const ClientContext& context,
                                                 std::chrono::milliseconds limit);

// Returns the context in which a holder of a lock in `group` can renew and release it. That is the
// former configuration, unless the current one leads to the same group within `limit`.
[[nodiscard]] ClientContext context_of_held_group(ClientContext context, const std::string& group,
                                                  std::chrono::milliseconds limit);

// Returns the context in which this host's reservations can be ended. That is the former
// configuration if the current one is refused.
[[nodiscard]] ClientContext context_of_reservations(ClientContext context);

}  // namespace dexlock
