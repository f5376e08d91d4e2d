// Logs in at one address, and checks that the session can write. The only time limit is the user's
// connect_timeout.
//
// Threads: any but the event loop's, because a login blocks.
#pragma once

#include <libpq-fe.h>

#include <memory>
#include <optional>
#include <string>

#include "client/backends/postgresql/plugin/pg_hosts.hpp"

namespace dexlock {

struct PgSession {
  std::shared_ptr<PGconn> connection;
  bool is_pooled = false;
  std::string schema;  // This quoted name has the lock table. It may be empty even if one exists.
  bool has_synchronous_standby = false;
};

struct PgLogin {
  std::string url;
  // If this is set, a direct session looks for the lock table in this schema. If it is empty, the
  // session uses the search path.
  std::optional<std::string> lock_schema = {};
};

// This selects the rows of pg_class that are lock tables.
inline constexpr const char* kPgLockTables =
    "pg_catalog.pg_class WHERE relname = 'dex_lock' AND relkind IN ('r', 'p', 'v', 'f') AND "
    "relpersistence <> 't'";

// The login fails as soon as the descriptor `canceled` is readable.
[[nodiscard]] Result<PgSession> pg_log_in(const PgLogin& login, const PgHost& host, int canceled);

}  // namespace dexlock
