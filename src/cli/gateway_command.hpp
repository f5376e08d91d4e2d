// `dex-lock gateway`, which the shell client runs over SSH.
//
// Threads: one.
#pragma once

#include <span>
#include <string>

namespace dexlock {

[[nodiscard]] int gateway_command(std::span<const std::string> words);

}  // namespace dexlock
