// The queries that each system answers in its own way.
//
// Threads: any.
#pragma once

#include <chrono>
#include <expected>
#include <filesystem>
#include <optional>
#include <string>

namespace dexlock {

// These return hexadecimal digits, possibly among other characters, or an empty string.
[[nodiscard]] std::string read_boot_id();
[[nodiscard]] std::string read_machine_id();

// Returns the offsets of a process's time namespace as one line, which is empty if all are zero.
// Returns nothing if they are unknown.
[[nodiscard]] std::optional<std::string> read_clock_offsets(
    const std::filesystem::path& process = "/proc/self");
// Returns the exact date at which the monotonic clock showed zero. It changes with every boot, and
// also when the date is set or the machine sleeps.
[[nodiscard]] std::optional<std::chrono::nanoseconds> read_clock_origin();

// Works like network_file_system_of() for a path that exists. The error value is the errno.
[[nodiscard]] std::expected<std::optional<std::string>, int> network_file_system_at(
    const std::filesystem::path& path);

}  // namespace dexlock
