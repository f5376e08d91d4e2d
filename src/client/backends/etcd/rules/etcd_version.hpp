// Which versions of etcd do: comparisons of ranges and chosen numbers of watches came with 3.4.
//
// Threads: pure functions.
#pragma once

#include <string_view>

namespace dexlock {

// "MAJOR.MINOR.PATCH"; of what cannot be read nothing is said.
[[nodiscard]] bool is_too_old(std::string_view version);

// Returns true for releases that can lose an acknowledged write, or disagree about revisions, after
// a crash. These are 3.4.0 to 3.4.20 and 3.5.0 to 3.5.5.
[[nodiscard]] bool is_unsafe_after_crash(std::string_view version);

}  // namespace dexlock
