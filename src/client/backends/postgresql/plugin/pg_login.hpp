// Logs in to one PostgreSQL server, and explains why that failed.
//
// Threads: any but the event loop's, because a login blocks.
#pragma once

#include <libpq-fe.h>

#include <memory>
#include <string>

#include "client/backends/postgresql/plugin/pg_address.hpp"

namespace dexlock {

inline constexpr const char* kPgCheckPrimary = "; check that the URL leads to the running primary";

// The server may be a standby, so the caller has to check that.
[[nodiscard]] Result<std::shared_ptr<PGconn>> pg_log_in(const std::string& url, const PgHost& host);

// Shortens a message of libpq, which may be null, to one printable line.
[[nodiscard]] std::string pg_one_line(const char* message);

}  // namespace dexlock
