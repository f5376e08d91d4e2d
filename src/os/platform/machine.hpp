// Facts about this machine and this program.
//
// Threads: any.      Never does: writes anything.
#pragma once

#include <cstddef>
#include <filesystem>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace dexlock {

// Returns the kernel's random ID of this boot in hexadecimal digits, or an empty string. A boot
// time would not do, because it is computed from a clock that can be set.
[[nodiscard]] std::string machine_boot_id();

// Distinguishes this machine from others that share a home directory with it. It is the system's
// machine ID, or "host-" and the host name.
[[nodiscard]] std::string machine_id();

// Names this process's namespace of the kind "pid", "time" or "net". A pid or a start time has
// another meaning in another namespace. Returns an empty string if the name is unknown.
[[nodiscard]] std::string namespace_name(const std::string& kind);
// Returns only the digits of that name.
[[nodiscard]] std::string namespace_number(const std::string& kind);
// Returns the number of the PID namespace, or "0" if a missing process proves nothing here.
[[nodiscard]] std::string pid_namespace();

// Returns the type of the file system that has `path` or its nearest existing ancestor, unless that
// file system is purely local.
[[nodiscard]] std::optional<std::string> network_file_system_of(const std::filesystem::path& path);
[[nodiscard]] bool on_network_file_system(const std::filesystem::path& path);

// Returns the name of the hardware clock, or nothing if it cannot be read.
[[nodiscard]] std::optional<std::string> clock_source();

// Returns the file of the running program with links resolved, or an empty path.
[[nodiscard]] std::filesystem::path own_program();
// Returns the path that was passed to exec, which may be a link, or an empty path.
[[nodiscard]] std::filesystem::path executed_path();

// Returns the name of the kernel interface that the event loop waits on.
[[nodiscard]] std::string_view event_queue_name();

// Makes all threads allocate from one heap, which suits a process with little work for them.
void share_one_heap();

// Returns 2 * `bytes` lowercase hexadecimal digits from the kernel's random source.
[[nodiscard]] std::string random_hex(std::size_t bytes);
void draw_random(std::span<std::byte> bytes);

}  // namespace dexlock
