// An etcd cluster: etcd://HOST:PORT,... or, with TLS, etcds://HOST:PORT,...
//
// Threads: as Backend.
#pragma once

#include "client/backends/backend.hpp"

namespace dexlock {

[[nodiscard]] const Backend& etcd_backend();

}  // namespace dexlock
