// The client behind the functions that take no Client. It reads the environment for each call, and
// keeps no connections open.
//
// Threads: any.
#pragma once

#include "dexlock/client.hpp"

namespace dexlock {

[[nodiscard]] Client default_client();

}  // namespace dexlock
