#include "os/platform/linux/mount_table.hpp"

#include <algorithm>
#include <cstddef>
#include <vector>

namespace dexlock {
namespace {

struct MountEntry {
  std::string_view id;
  std::string_view parent;
  std::string_view device;
  std::string root;  // This is the mounted directory's path within its file system.
  std::string point;
  bool is_inherited = false;  // It receives the mount events of another namespace.
  bool is_in_memory = false;
};

std::string_view take_mount_word(std::string_view& rest, char separator) {
  const std::string_view word = rest.substr(0, rest.find(separator));
  rest.remove_prefix(std::min(word.size() + 1, rest.size()));
  return word;
}

// The kernel writes a space as \040. The result has no slash at its end, so the root is empty.
std::string mount_path_of(std::string_view word) {
  std::string path;
  for (std::size_t at = 0; at < word.size(); ++at) {
    if (word[at] == '\\' && at + 3 < word.size()) {
      path += static_cast<char>((word[at + 1] - '0') * 64 + (word[at + 2] - '0') * 8 +
                                (word[at + 3] - '0'));
      at += 3;
    } else {
      path += word[at];
    }
  }
  return path == "/" ? "" : path;
}

std::vector<MountEntry> parse_mount_table(std::string_view table) {
  std::vector<MountEntry> mounts;
  while (!table.empty()) {
    std::string_view line = take_mount_word(table, '\n');
    MountEntry& mount = mounts.emplace_back();
    mount.id = take_mount_word(line, ' ');
    mount.parent = take_mount_word(line, ' ');
    mount.device = take_mount_word(line, ' ');
    mount.root = mount_path_of(take_mount_word(line, ' '));
    mount.point = mount_path_of(take_mount_word(line, ' '));
    mount.is_inherited = line.substr(0, line.find(" - ")).contains(" master:");
    mount.is_in_memory = line.contains(" - tmpfs ");
  }
  return mounts;
}

bool covers_path(const MountEntry& mount, std::string_view path) {
  return path.starts_with(mount.point) &&
         (path.size() == mount.point.size() || path[mount.point.size()] == '/');
}

// The table also lists mounts that later ones hide, so this follows the path as the kernel does:
// from each mount to the first of its children that is on the way.
const MountEntry* visible_mount(const std::vector<MountEntry>& mounts, std::string_view path) {
  const auto root = std::ranges::find_if(mounts, [](const auto& one) { return one.point.empty(); });
  const MountEntry* current = root == mounts.end() ? nullptr : &*root;
  for (std::size_t depth = 0; depth < mounts.size(); ++depth) {
    const MountEntry* next = nullptr;
    for (const MountEntry& mount : mounts) {
      const bool is_child =
          current == nullptr || (mount.parent == current->id && &mount != current);
      if (is_child && covers_path(mount, path) &&
          (next == nullptr || mount.point.size() < next->point.size())) {
        next = &mount;
      }
    }
    if (next == nullptr) {
      break;
    }
    current = next;
  }
  return current;
}

bool show_same_directory(const MountEntry& one, const MountEntry& other, std::string_view path) {
  const auto within = [path](const MountEntry& mount) {
    return mount.root + std::string(path.substr(mount.point.size()));
  };
  return one.device == other.device && within(one) == within(other);
}

}  // namespace

std::optional<std::string> mounted_device_in(std::string_view table, std::string_view path) {
  const std::vector<MountEntry> mounts = parse_mount_table(table);
  const MountEntry* mount = visible_mount(mounts, path);
  return mount != nullptr ? std::optional(std::string(mount->device)) : std::nullopt;
}

std::optional<std::string> mounted_in(std::string_view table, std::string_view path) {
  const std::vector<MountEntry> mounts = parse_mount_table(table);
  const MountEntry* mount = visible_mount(mounts, path);
  return mount != nullptr && mount->point == path ? std::optional(mount->root) : std::nullopt;
}

std::optional<std::string> private_mount_in(
    std::string_view table, std::string_view path,
    const std::function<std::optional<std::string>()>& read_init_table) {
  const std::vector<MountEntry> mounts = parse_mount_table(table);
  const MountEntry* own = visible_mount(mounts, path);
  const MountEntry* own_root = visible_mount(mounts, "");
  if (own == nullptr || own_root == nullptr || own == own_root || !own->is_in_memory) {
    return std::nullopt;
  }
  if (own->root.ends_with("/systemd/inaccessible/dir")) {  // ProtectHome=yes binds this.
    return own->point;
  }
  const auto init_table = read_init_table();
  if (!init_table) {
    // A unit inherits the machine's mounts, so one that is not inherited was made for the unit.
    const bool is_new = own_root->is_inherited && !own->is_inherited;
    return is_new ? std::optional(own->point) : std::nullopt;
  }
  const std::vector<MountEntry> init_mounts = parse_mount_table(*init_table);
  const MountEntry* usual = visible_mount(init_mounts, path);
  const MountEntry* usual_root = visible_mount(init_mounts, "");
  // A process with another root directory is in a container, which counts as a machine of its own.
  const bool is_private = usual != nullptr && usual_root != nullptr &&
                          show_same_directory(*own_root, *usual_root, "") &&
                          !show_same_directory(*own, *usual, path);
  return is_private ? std::optional(own->point) : std::nullopt;
}

}  // namespace dexlock
