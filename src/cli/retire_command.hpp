// `dex-lock retire`: marks former lock servers so that no new group can form on them.
//
// Threads: one.
#pragma once

#include <span>
#include <string>

namespace dexlock {

[[nodiscard]] int retire_command(std::span<const std::string> words);

}  // namespace dexlock
