#include "cli/guard/token_place.hpp"

#include <sys/stat.h>

#include <system_error>

#include "os/platform/mounts.hpp"

namespace dexlock {
namespace {

constexpr int kResourceLinksMax = 40;

// A device may be unplugged at the moment.
bool is_name_of_device(const std::filesystem::path& resource) {
  return resource.native().starts_with("/dev/") && !resource.native().starts_with("/dev/shm/");
}

// A btrfs subvolume and a file in an overlay have device numbers of their own, although they are on
// the file system of their directory. The mount table shows that.
bool is_on_other_file_system(const std::filesystem::path& resource, dev_t device) {
  struct ::stat directory {};
  if (::stat(resource.parent_path().c_str(), &directory) != 0 || directory.st_dev == device) {
    return false;
  }
  const auto own = mounted_device_of(resource);
  return !own || own != mounted_device_of(resource.parent_path());
}

}  // namespace

Result<std::filesystem::path> resolve_resource(const std::string& path) {
  namespace fs = std::filesystem;
  if (path.empty()) {
    return fail(Errc::bad_argument, "the resource name is empty");
  }
  std::error_code error;
  fs::path resource = fs::absolute(path, error);
  for (int links = 0; !error; ++links) {
    resource = fs::weakly_canonical(resource, error);
    if (!resource.has_filename()) {
      resource = resource.parent_path();  // The path ends with a slash.
    }
    if (std::error_code missing; error || !fs::is_symlink(resource, missing)) {
      break;
    }
    resource = resource.parent_path() / fs::read_symlink(resource, error);
    if (links == kResourceLinksMax) {
      error = std::make_error_code(std::errc::too_many_symbolic_link_levels);
    }
  }
  if (error) {
    return fail(Errc::io, "cannot access " + path + ": " + error.message());
  }
  if (!resource.has_filename()) {
    return fail(Errc::bad_argument,
                path + " has no file name, so a token file cannot be stored next to it");
  }
  return resource;
}

TokenPlace token_place_of(const std::filesystem::path& resource) {
  struct ::stat facts {};
  if (::stat(resource.c_str(), &facts) != 0) {
    return is_name_of_device(resource) ? TokenPlace::lost_at_reboot : TokenPlace::with_data;
  }
  if ((S_ISBLK(facts.st_mode) || S_ISCHR(facts.st_mode)) &&
      (is_name_of_device(resource) || is_kept_in_memory(resource.parent_path()))) {
    return TokenPlace::lost_at_reboot;
  }
  if (!is_on_other_file_system(resource, facts.st_dev)) {
    return TokenPlace::with_data;
  }
  return S_ISDIR(facts.st_mode) ? TokenPlace::outside_mounted_directory
                                : TokenPlace::outside_mounted_file;
}

}  // namespace dexlock
