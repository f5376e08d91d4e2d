// Checks that this process may use the system calls that stopping its work depends on. A seccomp
// profile, a sandbox or an emulator can refuse any of them. The pidfd calls are not checked,
// because ProcessHandle works without them.
//
// Threads: any.
#pragma once

#include <string_view>

#include "dexlock/error.hpp"

namespace dexlock {

inline constexpr std::string_view kCannotStop =
    "refusing to start, because the work could not be stopped if the lock is lost: ";

// Tries each call in a way that changes nothing. Returns Errc::io for the first call that fails.
[[nodiscard]] Result<void> check_stop_support();

}  // namespace dexlock
