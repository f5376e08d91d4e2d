// Reads the URL of a database, with libpq's own parser.
//
// Threads: any. Errors never contain a password.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dexlock/error.hpp"

namespace dexlock {

// An empty field leaves the choice to libpq.
struct PgHost {
  std::string name;
  std::string port;
};

struct PgAddress {
  std::string url;            // This is for libpq, so it has no lock_schema.
  std::string lock_schema;    // This is empty if the URL has none.
  std::vector<PgHost> hosts;  // There is at least one.
  bool has_options = false;
};

[[nodiscard]] Result<PgAddress> parse_pg_address(std::string_view url);

// Returns the search_path that a server would take from libpq's parameter `options`.
[[nodiscard]] std::optional<std::string> search_path_in(std::string_view options);

}  // namespace dexlock
