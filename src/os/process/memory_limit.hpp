// The amount of memory that this process is allowed to use.
//
// Threads: any.
#pragma once

#include <cstdint>
#include <optional>

namespace dexlock {

// Returns the lowest of the resource limits and the control group limits in bytes, or nothing if
// there is none.
[[nodiscard]] std::optional<std::uint64_t> memory_limit();

}  // namespace dexlock
