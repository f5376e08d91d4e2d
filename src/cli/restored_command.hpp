// `dex-lock restored`: makes locks safe again after a PostgreSQL database has been restored.
//
// Threads: one.
#pragma once

#include <span>
#include <string>

namespace dexlock {

[[nodiscard]] int restored_command(std::span<const std::string> words);

}  // namespace dexlock
