#include "os/process/memory_limit.hpp"

#include <sys/resource.h>

#include <algorithm>
#include <cstdlib>
#include <string>

#include "os/process/cgroup.hpp"
#include "os/small_file.hpp"

namespace dexlock {

std::optional<std::uint64_t> memory_limit() {
  std::optional<std::uint64_t> lowest;
  const auto note = [&lowest](std::uint64_t limit) {
    lowest = std::min(lowest.value_or(limit), limit);
  };
  for (const auto resource : {RLIMIT_AS, RLIMIT_DATA}) {
    if (rlimit limit{}; ::getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY) {
      note(static_cast<std::uint64_t>(limit.rlim_cur));
    }
  }
  for (const std::string& group : enclosing_cgroups()) {
    // The file contains "max" if the group has no limit.
    const std::string text = read_whole(group + "/memory.max").value_or("");
    if (const std::uint64_t limit = std::strtoull(text.c_str(), nullptr, 10); limit > 0) {
      note(limit);
    }
  }
  return lowest;
}

}  // namespace dexlock
