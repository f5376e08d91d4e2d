// What this host remembers of the configured servers, whatever the order they are written in.
//
// Threads: any.
#pragma once

#include "client/config/config.hpp"
#include "client/host/host_memory.hpp"

namespace dexlock {

[[nodiscard]] HostMemory memory_of_servers(const StatePath& state_dir, const Config& config);

}  // namespace dexlock
