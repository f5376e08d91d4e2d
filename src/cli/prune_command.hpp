// `dex-lock prune`: removes unused locks from the lock servers.
//
// Threads: one.
#pragma once

#include <span>
#include <string>

namespace dexlock {

[[nodiscard]] int prune_command(std::span<const std::string> words);

}  // namespace dexlock
