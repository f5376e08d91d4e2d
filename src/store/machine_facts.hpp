// Reads the uptime of this machine, and the space on the file system of a store.
//
// Threads: any.
#pragma once

#include <filesystem>

#include "protocol/wire/server_facts.hpp"

namespace dexlock {

// The store does not have to exist yet.
[[nodiscard]] ServerFacts facts_at(std::filesystem::path path);

}  // namespace dexlock
