// `dex-lock reserve` and `dex-lock unreserve`.
//
// Threads: one.
#pragma once

#include <span>
#include <string>

namespace dexlock {

[[nodiscard]] int reserve_command(std::span<const std::string> words);
[[nodiscard]] int unreserve_command(std::span<const std::string> words);

}  // namespace dexlock
