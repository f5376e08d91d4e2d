// Parses the address of an SSH server.
//
// Threads: pure functions.
#pragma once

#include <string>
#include <string_view>

#include "client/config/server_entry.hpp"

namespace dexlock {

// `target` is [USER@]HOST[:PORT]; `entry` is quoted in errors.
[[nodiscard]] Result<ServerEntry> parse_ssh(std::string_view entry, std::string_view target,
                                            std::string path);
[[nodiscard]] Result<ServerEntry> parse_ssh_url(std::string_view entry);

}  // namespace dexlock
