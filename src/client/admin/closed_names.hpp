// Closes a group of lock servers to names that were never used there.
//
// Threads: one.
#pragma once

#include <string>
#include <vector>

#include "client/config/client_context.hpp"
#include "client/engine/runtime.hpp"

namespace dexlock {

// From now on nobody is granted a lock there that is not among those returned: see
// docs/internals/protocol.md. `where_to` is told to who asks for one; empty: all may be had again.
[[nodiscard]] Result<std::vector<std::string>> close_to_new_names(Runtime& runtime,
                                                                  const ClientContext& context,
                                                                  const std::string& where_to);

}  // namespace dexlock
