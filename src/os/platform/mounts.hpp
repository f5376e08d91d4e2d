// Detects that a file system has been mounted again. A file system that fails loses its unsynced
// writes, so the kernel's boot ID alone does not show that a file is still current. It also detects
// mounts that only one service can see.
//
// Threads: any.
#pragma once

#include <filesystem>
#include <optional>
#include <string>
#include <string_view>

namespace dexlock {

// Returns a word that identifies the current mount of the file system that has `path`, or an empty
// string if the system has none. If two calls in one boot return the same word, the file system has
// stayed mounted between them.
[[nodiscard]] std::string mount_id(const std::filesystem::path& path);

// Returns true if the ID is the same in all mount namespaces. Two such IDs differ only after the
// file system has been mounted again.
[[nodiscard]] inline bool is_global_mount_id(std::string_view id) { return id.starts_with("fs-"); }

// Stores the global mount ID with a file, without changing its contents. This does nothing if there
// is no such ID, or if the file system cannot store it.
void label_with_mount(const std::filesystem::path& file);
// Returns false for a file without a label.
[[nodiscard]] bool is_from_earlier_mount(const std::filesystem::path& file);

// Returns a word that is the same for all mounts of one file system, or nothing if it is unknown.
// `path` must be absolute and have no links.
[[nodiscard]] std::optional<std::string> mounted_device_of(const std::filesystem::path& path);
// Returns true if a reboot is known to empty the file system that has `path`.
[[nodiscard]] bool is_kept_in_memory(const std::filesystem::path& path);

// If something is mounted at `path`, returns its path within its own file system. `path` must be
// absolute and have no links.
[[nodiscard]] std::optional<std::string> mounted_at(const std::filesystem::path& path);

// Returns the mount point above `path` if it is a tmpfs that other processes do not see. A
// container counts as a machine of its own. The end of `path` need not exist.
[[nodiscard]] std::optional<std::string> private_mount_of(const std::filesystem::path& path);

}  // namespace dexlock
