// A systemd service can have a /var/tmp of its own. Locks that are stored there exclude only the
// processes of that service, although they look like the locks of all of the user's jobs.
//
// Threads: any; reads the environment and files.
#pragma once

#include <optional>
#include <string>

#include "client/config/config.hpp"

namespace dexlock {

struct PrivateStore {
  std::string problem;
  std::string remedy;
};

// Returns nothing if the user's other jobs see the same locks, or if DEXLOCK_LOCAL is set.
[[nodiscard]] std::optional<PrivateStore> find_private_store(const ConfigPlaces& places,
                                                             const Config& config);

}  // namespace dexlock
