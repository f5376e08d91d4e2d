// The native server, `dex-lock serve`, on a Unix, TCP or TLS socket.
//
// Threads: as Backend.
#pragma once

#include "client/backends/backend.hpp"

namespace dexlock {

[[nodiscard]] const Backend& native_backend();

}  // namespace dexlock
