// Parses the entries of lock_servers that name a Kubernetes namespace.
//
// Threads: pure functions.
#pragma once

#include <string_view>

#include "client/config/server_entry.hpp"

namespace dexlock {

[[nodiscard]] Result<ServerEntry> parse_kubernetes_url(std::string_view url);

}  // namespace dexlock
