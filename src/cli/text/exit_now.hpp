// Ends a command whose success is valid only for a limited time.
//
// Threads: any.
#pragma once

#include <cstdlib>

#include "dexlock/exit_status.hpp"

namespace dexlock {

// Call this right after the last check of the clock. It runs no destructors or exit handlers, which
// could block. No output is lost, because print() and complain() leave nothing in a buffer.
[[noreturn]] inline void exit_now_with_success() { std::_Exit(static_cast<int>(ExitStatus::ok)); }

}  // namespace dexlock
