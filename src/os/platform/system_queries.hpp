// The queries that each system answers for machine_facts.cpp.
//
// Threads: any.
#pragma once

#include <expected>
#include <filesystem>
#include <optional>
#include <string>

namespace dexlock {

// These return hexadecimal digits, possibly among other characters, or an empty string.
[[nodiscard]] std::string read_boot_id();
[[nodiscard]] std::string read_machine_id();

// Works like network_file_system_of() for a path that exists. The error value is the errno.
[[nodiscard]] std::expected<std::optional<std::string>, int> network_file_system_at(
    const std::filesystem::path& path);

}  // namespace dexlock
