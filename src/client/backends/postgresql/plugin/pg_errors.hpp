// Explains the errors of PostgreSQL. A server translates its messages, so the SQLSTATE decides.
//
// Threads: pure functions. Errors never contain a password.
#pragma once

#include <libpq-fe.h>

#include <string>
#include <string_view>

#include "dexlock/error.hpp"

namespace dexlock {

inline constexpr const char* kPgCheckPrimary = "; check that the URL leads to the running primary";
inline constexpr const char* kPgMissingStandby =
    "a synchronous standby is missing, so the commit may not be replicated; check the standby";
inline constexpr std::string_view kPgLockTimeout = "55P03";

// The connection must have had PQERRORS_VERBOSE, because libpq shows the SQLSTATE of a failed login
// only in such a message.
[[nodiscard]] Error pg_login_error(const PGconn* connection);
[[nodiscard]] Error pg_statement_error(std::string_view state, const std::string& message);
[[nodiscard]] Error pg_unconfirmed_commit(const std::string& warning);
[[nodiscard]] Error pg_lost_connection(const PGconn* connection);

// People paste whole connection strings into settings that an error would quote.
[[nodiscard]] bool pg_is_connection_string(std::string_view setting);
[[nodiscard]] Error pg_misplaced_connection_string();

// Shortens a message of libpq, which may be null, to one printable line.
[[nodiscard]] std::string pg_one_line(const char* message);

}  // namespace dexlock
