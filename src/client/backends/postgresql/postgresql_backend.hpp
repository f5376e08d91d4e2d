// A PostgreSQL database: postgresql://USER@HOST:PORT/DATABASE.
//
// Threads: as Backend.
#pragma once

#include "client/backends/backend.hpp"

namespace dexlock {

[[nodiscard]] const Backend& postgresql_backend();

}  // namespace dexlock
