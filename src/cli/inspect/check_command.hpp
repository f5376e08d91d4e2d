// `dex-lock check` is a monitoring plugin that reports whether a job has succeeded recently.
//
// Invariants:  it prints one line on stdout and exits with 0 to 3, even if a server hangs.
// Threads:     one, and a second one that reads the lock.
#pragma once

#include <span>
#include <string>

namespace dexlock {

[[nodiscard]] int check_command(std::span<const std::string> words);

}  // namespace dexlock
