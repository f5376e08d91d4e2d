// POSIX has no way to identify a mount.
#include "os/platform/mounts.hpp"

namespace dexlock {

std::string mount_id(const std::filesystem::path& /*path*/) { return ""; }

void label_with_mount(const std::filesystem::path& /*file*/) {}

bool is_from_earlier_mount(const std::filesystem::path& /*file*/) { return false; }

std::optional<std::string> mounted_device_of(const std::filesystem::path& /*path*/) {
  return std::nullopt;
}

bool is_kept_in_memory(const std::filesystem::path& /*path*/) { return false; }

std::optional<std::string> mounted_at(const std::filesystem::path& /*path*/) {
  return std::nullopt;
}

std::optional<std::string> private_mount_of(const std::filesystem::path& /*path*/) {
  return std::nullopt;
}

}  // namespace dexlock
