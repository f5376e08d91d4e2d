// Moments of the wall clock, for people.
//
// Threads: any.
#pragma once

#include <chrono>
#include <string>

namespace dexlock {

// "2026-12-20 22:15:03", in this machine's time zone; `since_1970` in UTC. "-": there is none.
[[nodiscard]] std::string moment_text(std::chrono::milliseconds since_1970);

}  // namespace dexlock
