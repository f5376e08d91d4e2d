#include "os/platform/control_groups.hpp"

#include <linux/magic.h>
#include <sys/vfs.h>

#include <algorithm>
#include <string_view>

#include "os/platform/files.hpp"
#include "os/platform/process_reads.hpp"

namespace dexlock {
namespace {

// Returns the first line of the file that `fits`, without its newline.
template <class Fits>
std::optional<std::string> line_of(const char* path, const Fits& fits) {
  const std::string text = read_whole(path).value_or("");
  for (std::size_t from = 0; from < text.size();) {
    const std::size_t end = std::min(text.find('\n', from), text.size());
    const std::string_view line = std::string_view(text).substr(from, end - from);
    if (fits(line)) {
      return std::string(line);
    }
    from = end + 1;
  }
  return std::nullopt;
}

// The usual places are tried first, because reading the mount table is slow. In that table, the
// mount point is the fifth field, and the type of file system follows " - ".
std::optional<std::string> cgroup_mount_point() {
  for (const char* usual : {"/sys/fs/cgroup", "/sys/fs/cgroup/unified"}) {
    struct statfs facts {};
    if (::statfs(usual, &facts) == 0 && facts.f_type == CGROUP2_SUPER_MAGIC) {
      return usual;
    }
  }
  const auto line = line_of("/proc/self/mountinfo",
                            [](std::string_view text) { return text.contains(" - cgroup2 "); });
  if (!line) {
    return std::nullopt;
  }
  std::size_t at = 0;
  for (int field = 0; field < 4; ++field) {
    at = line->find(' ', at) + 1;
  }
  return line->substr(at, line->find(' ', at) - at);
}

}  // namespace

// The line for cgroup v2 is "0::PATH".
std::optional<OwnControlGroup> own_control_group() {
  const auto mounted = cgroup_mount_point();
  const auto line =
      line_of("/proc/self/cgroup", [](std::string_view text) { return text.starts_with("0::/"); });
  return mounted && line ? std::optional(OwnControlGroup{*mounted, line->substr(3)}) : std::nullopt;
}

std::string read_control_groups(pid_t pid) {
  return read_process_file("/proc/" + std::to_string(pid) + "/cgroup").value_or("");
}

}  // namespace dexlock
