// Decides where the token of a guarded resource is saved, and whether it is safe there.
//
// Threads: any.
#pragma once

#include <filesystem>
#include <string>

#include "dexlock/error.hpp"

namespace dexlock {

// Returns the absolute path that `path` leads to, even if a link's target does not exist.
[[nodiscard]] Result<std::filesystem::path> resolve_resource(const std::string& path);

enum class TokenPlace {
  with_data,
  outside_mounted_directory,  // Each host that mounts the resource would have its own token.
  outside_mounted_file,
  lost_at_reboot
};

// `resource` is a result of resolve_resource(). Its token is saved in its parent directory.
[[nodiscard]] TokenPlace token_place_of(const std::filesystem::path& resource);

}  // namespace dexlock
