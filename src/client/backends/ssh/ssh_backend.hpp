// A host that is reached with ssh. It stores plain files, or runs dex-lock if that is installed.
//
// Threads: as Backend.
#pragma once

#include "client/backends/backend.hpp"

namespace dexlock {

[[nodiscard]] const Backend& ssh_backend();

}  // namespace dexlock
