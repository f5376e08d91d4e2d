// Changes how the locks in a PostgreSQL database behave after a failover. This is the call behind
// `dex-lock database`. The settings are stored in the table, and apply to all clients.
//
// Threads: any; the call blocks.
#pragma once

#include <chrono>
#include <optional>

#include "dexlock/api.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

// An empty field leaves its setting unchanged.
struct DatabaseSettings {
  // A failover blocks no lock. After a promotion that may have lost writes, you must then
  // call declare_restored() before any client connects.
  std::optional<bool> lossless_failover = {};
  // Locks are blocked for up to this long after writes may have been lost. Lowering it takes about
  // 15 seconds. A client with a higher max_timeout raises it again. Setting the current value
  // confirms that the standbys have it, including those that this user cannot see.
  std::optional<std::chrono::milliseconds> failover_wait = {};
};

// The call can be repeated.
//   bad_argument  the wait is shorter than a second, or longer than any timeout can be
//   bad_config    the lock server is not PostgreSQL
//   no_quorum     the wait cannot be lowered yet, or the database did not confirm the change
//   not_permitted this user cannot see whether the standbys have a raised wait
DEXLOCK_API [[nodiscard]] Result<void> change_database(const DatabaseSettings& settings);

}  // namespace dexlock
