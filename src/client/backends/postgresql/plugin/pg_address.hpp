// Reads the URL of a database, with libpq's own parser.
//
// Threads: any. Errors never contain a password.
#pragma once

#include <libpq-fe.h>

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dexlock/error.hpp"

namespace dexlock {

struct PgAddress {
  std::string url;          // This is for libpq, so it has no lock_schema.
  std::string lock_schema;  // This is empty if the URL has none.
  // This comes from a parameter such as Prisma's schema. A pooler would refuse it at login.
  std::optional<std::string> search_path;
  bool has_options = false;
};

[[nodiscard]] Result<PgAddress> parse_pg_address(std::string_view url);

using PgSettings = std::map<std::string, std::string>;
// Converts and frees a list of libpq. Returns nothing if the list is null.
[[nodiscard]] std::optional<PgSettings> take_pg_settings(PQconninfoOption* options);
// An empty text has no parts.
[[nodiscard]] std::vector<std::string> pg_split(char separator, std::string_view text);

// Returns the search_path that a server would take from libpq's parameter `options`.
[[nodiscard]] std::optional<std::string> search_path_in(std::string_view options);

}  // namespace dexlock
