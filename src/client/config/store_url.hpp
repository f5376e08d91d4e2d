// Parses the entries of lock_servers that name a PostgreSQL database or a Kubernetes namespace.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>

#include "client/config/server_entry.hpp"

namespace dexlock {

// The errors never quote the URL, because a malformed one can have its password anywhere.
[[nodiscard]] Result<ServerEntry> parse_postgresql_url(std::string_view url);
[[nodiscard]] Result<ServerEntry> parse_kubernetes_url(std::string_view url);

// Replaces everything that could be a password with ***. The text need not be a valid URL.
[[nodiscard]] std::string with_passwords_hidden(std::string_view text);

}  // namespace dexlock
