// Parses the entries of lock_servers that name a PostgreSQL database.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>

#include "base/hidden_passwords.hpp"
#include "client/backends/backend.hpp"
#include "client/config/server_entry.hpp"

namespace dexlock {

// The errors never quote the URL, because a malformed one can have its password anywhere.
[[nodiscard]] Result<ServerEntry> parse_postgresql_url(std::string_view url);

// Returns the shown address with the parameters that select locks, even those after a password.
// They could be a part of that password, so the result must never be printed or stored.
[[nodiscard]] std::string postgresql_destination(const ServerEntry& entry);

// Unlike the shown address, this has the parameters that a command needs, such as sslmode. Use it
// only after a successful login, which proves that none of them is a part of a split password.
[[nodiscard]] PublicAddress postgresql_public_address(const ServerEntry& entry);

// Percent-encodes the quotes in the password of a line that starts with a PostgreSQL URL, so that
// splitting the line into words keeps them. Quotes around the whole password are still removed.
[[nodiscard]] std::string with_password_quotes_encoded(std::string line);

}  // namespace dexlock
