// A store in a directory of this machine: dir:/PATH.
//
// Threads: as Backend.
#pragma once

#include "client/backends/backend.hpp"

namespace dexlock {

[[nodiscard]] const Backend& local_backend();
[[nodiscard]] ServerEntry local_entry(const std::string& path);

}  // namespace dexlock
