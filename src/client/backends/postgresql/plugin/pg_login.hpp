// Logs in at one address, and checks that the session can write. The only time limit is the user's
// connect_timeout.
//
// Threads: any but the event loop's, because a login blocks.
#pragma once

#include <libpq-fe.h>

#include <memory>
#include <string>

#include "client/backends/postgresql/plugin/pg_hosts.hpp"

namespace dexlock {

struct PgSession {
  std::shared_ptr<PGconn> connection;
  bool is_pooled = false;
};

// The login fails as soon as the descriptor `canceled` is readable.
[[nodiscard]] Result<PgSession> pg_log_in(const std::string& url, const PgHost& host, int canceled);

}  // namespace dexlock
