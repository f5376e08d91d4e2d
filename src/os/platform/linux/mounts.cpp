#include "os/platform/mounts.hpp"

#include <fcntl.h>
#include <fnmatch.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <system_error>

#include "os/platform/files.hpp"
#include "os/platform/linux/mount_table.hpp"

namespace dexlock {
namespace {

constexpr const char* kMountLabel = "user.dex-lock.mount";
constexpr const char* kMemoryMountId = "fs-memory";

// Before Linux 4.14, a new directory in /sys could get the inode number of a removed one.
bool reuses_sysfs_inodes() {
  utsname system{};
  return ::uname(&system) != 0 ||
         std::ranges::any_of(std::array{"[23].*", "4.?.*", "4.1[0-3].*"}, [&](const char* old) {
           return ::fnmatch(old, static_cast<const char*>(system.release), 0) == 0;
         });
}

// These drivers create the directory /sys/fs/DRIVER/DEVICE when they start to use a device, and
// remove it at the last unmount. Its inode number is therefore different for each use.
std::string sysfs_mount_id(const std::filesystem::path& path, const std::string& driver) {
  struct stat facts {};
  if (reuses_sysfs_inodes() || ::stat(path.c_str(), &facts) != 0) {
    return "";
  }
  const std::string number =
      std::to_string(major(facts.st_dev)) + ':' + std::to_string(minor(facts.st_dev));
  std::error_code error;
  const auto device = std::filesystem::read_symlink("/sys/dev/block/" + number, error).filename();
  const std::string directory = "/sys/fs/" + driver + '/' + device.native();
  return !error && ::stat(directory.c_str(), &facts) == 0 ? "fs-" + std::to_string(facts.st_ino)
                                                          : "";
}

std::string global_mount_id(const std::filesystem::path& path) {
  struct statfs facts {};
  if (::statfs(path.c_str(), &facts) != 0) {
    return "";
  }
  switch (static_cast<std::uint32_t>(facts.f_type)) {
    case EXT4_SUPER_MAGIC:
      return sysfs_mount_id(path, "ext4");
    case XFS_SUPER_MAGIC:
      return sysfs_mount_id(path, "xfs");
    case F2FS_SUPER_MAGIC:
      return sysfs_mount_id(path, "f2fs");
    case TMPFS_MAGIC:
      return kMemoryMountId;  // No file survives an unmount.
    default:
      return "";
  }
}

// Since Linux 6.8, each mount in each namespace has a number that is never reused. The headers of
// older systems lack the flag and the field.
std::string namespace_mount_id(const std::filesystem::path& path) {
  constexpr std::uint32_t kUniqueMountId = 0x4000;
  struct Statx {
    std::uint32_t mask = 0;
    std::array<std::uint32_t, 35> before{};
    std::uint64_t mount = 0;
    std::array<std::uint64_t, 13> after{};
  } facts;
  static_assert(sizeof(Statx) == 256);
  const bool known = ::syscall(SYS_statx, AT_FDCWD, path.c_str(), 0, kUniqueMountId, &facts) == 0 &&
                     (facts.mask & kUniqueMountId) != 0;
  return known ? "mount-" + std::to_string(facts.mount) : "";
}

}  // namespace

std::string mount_id(const std::filesystem::path& path) {
  const std::string id = global_mount_id(path);
  return id.empty() ? namespace_mount_id(path) : id;
}

void label_with_mount(const std::filesystem::path& file) {
  if (const std::string id = global_mount_id(file); !id.empty()) {
    ::setxattr(file.c_str(), kMountLabel, id.data(), id.size(), 0);
  }
}

bool is_from_earlier_mount(const std::filesystem::path& file) {
  std::array<char, 32> label{};
  const ssize_t size = ::getxattr(file.c_str(), kMountLabel, label.data(), label.size());
  const std::string id = size > 0 ? global_mount_id(file) : "";
  return !id.empty() && id != std::string_view(label.data(), static_cast<std::size_t>(size));
}

std::optional<std::string> mounted_device_of(const std::filesystem::path& path) {
  return mounted_device_in(read_whole("/proc/self/mountinfo").value_or(""), path.native());
}

bool is_kept_in_memory(const std::filesystem::path& path) {
  return global_mount_id(path) == kMemoryMountId;
}

std::optional<std::string> mounted_at(const std::filesystem::path& path) {
  return mounted_in(read_whole("/proc/self/mountinfo").value_or(""), path.native());
}

std::optional<std::string> private_mount_of(const std::filesystem::path& path) {
  std::error_code error;
  const auto resolved = std::filesystem::weakly_canonical(path, error);
  const auto read_init_table = []() -> std::optional<std::string> {
    const auto table = read_whole("/proc/1/mountinfo");
    return table ? std::optional(*table) : std::nullopt;
  };
  return private_mount_in(read_whole("/proc/self/mountinfo").value_or(""),
                          (error ? path : resolved).native(), read_init_table);
}

}  // namespace dexlock
