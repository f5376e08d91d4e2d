// Sends an operator's change to the PostgreSQL database that holds the locks.
//
// Threads: as admin.hpp.
#pragma once

#include <string>

#include "client/config/client_context.hpp"
#include "client/engine/runtime.hpp"

namespace dexlock {

// Fails if this kind of server does not support the change.
[[nodiscard]] Result<void> check_database_change(const Config& config, const std::string& command,
                                                 const Question& change);

// Creates the table if it is missing, and ignores which group this host remembers. `command` names
// the command in the error for other kinds of servers.
[[nodiscard]] Result<void> send_to_database(Runtime& runtime, const ClientContext& context,
                                            const std::string& command, const Question& change);

}  // namespace dexlock
