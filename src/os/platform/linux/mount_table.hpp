// Decides from the text of /proc/PID/mountinfo whether a directory is private to a sandbox.
//
// Threads: pure functions.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "os/platform/mounts.hpp"

namespace dexlock {

[[nodiscard]] std::optional<std::string> mounted_device_in(std::string_view table,
                                                           std::string_view path);
[[nodiscard]] std::optional<std::string> mounted_in(std::string_view table, std::string_view path);

// `path` is absolute and has no links. `read_init_table` returns the table of process 1, or nothing
// if that process is hidden. It is only called if the answer depends on it.
[[nodiscard]] std::optional<std::string> private_mount_in(
    std::string_view table, std::string_view path,
    const std::function<std::optional<std::string>()>& read_init_table);

}  // namespace dexlock
