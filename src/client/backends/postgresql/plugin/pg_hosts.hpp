// Lists the hosts and addresses that libpq would try one after the other.
//
// Threads: any but the event loop's, because these functions read files and look up names.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "dexlock/error.hpp"

namespace dexlock {

// The texts are libpq's host, hostaddr and port. An empty one selects libpq's default.
struct PgHost {
  std::string name;
  std::string address;
  std::string port;
  std::chrono::seconds connect_timeout{};  // Zero means that there is no limit.
  std::string tls;  // These URL parameters replace defaults of libpq. Each starts with &.

  [[nodiscard]] bool needs_lookup() const;
  [[nodiscard]] std::string shown() const;
  // Returns a URL that leads only to this host.
  [[nodiscard]] std::string selected_in(const std::string& url) const;
};

// Takes the hosts from the URL, its service file and the PG* variables. There is at least one.
[[nodiscard]] Result<std::vector<PgHost>> pg_hosts(const std::string& url);
// Returns the host once for each address. It keeps its name, which TLS and ~/.pgpass need.
[[nodiscard]] Result<std::vector<PgHost>> pg_addresses(const PgHost& host);

}  // namespace dexlock
