// Finds addresses that lead each user of a machine to another store. No new store may be created
// at such an address, because each user would get separate locks.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/config/config.hpp"

namespace dexlock {

// Returns an error's text that starts with `failure` if one of `entries` is such an address, and
// otherwise an empty text.
[[nodiscard]] std::string personal_address_refusal(std::string_view failure, const Config& config,
                                                   const std::vector<ServerEntry>& entries);

}  // namespace dexlock
