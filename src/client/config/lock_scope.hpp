// Whose programs the locks of a configuration keep apart.
//
// Threads: any; asks the system for this user's name.
#pragma once

#include <string>

#include "client/config/config.hpp"

namespace dexlock {

// One line for people, the end of "lock scope: ...".
[[nodiscard]] std::string lock_scope_text(const Config& config);

}  // namespace dexlock
