// The parts of the Linux implementation that can be tested without the kernel.
//
// Threads: pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "os/platform/process_table.hpp"

namespace dexlock {

// Parses /proc/PID/stat. The command may contain any characters, so the fields after it are found
// from the last closing parenthesis.
[[nodiscard]] std::optional<ProcessStat> parse_process_stat(std::string_view text);

// Returns the name of the file system with this statfs() magic number, or nothing for a local one.
[[nodiscard]] std::optional<std::string_view> network_file_system(std::uint32_t magic);

}  // namespace dexlock
