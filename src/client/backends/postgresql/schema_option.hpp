// Applies the option lock_schema of a Client to the address of its store.
//
// Threads: pure functions.
#pragma once

#include <string_view>

#include "client/config/server_entry.hpp"

namespace dexlock {

// Returns the entry that the URL would have with `lock_schema=SCHEMA`, so both have the same locks
// and saved state.
// Fails with bad_config if the store is not PostgreSQL, or if its URL names another schema.
[[nodiscard]] Result<ServerEntry> with_lock_schema(const ServerEntry& entry,
                                                   std::string_view schema);

}  // namespace dexlock
