// The error for a store that is damaged beyond repair.
//
// Threads: pure functions.
#pragma once

#include <string>

#include "dexlock/error.hpp"

namespace dexlock {

// A store cannot tell whether other servers still know its holders, so this covers both cases.
[[nodiscard]] inline std::unexpected<Error> unusable_store(const std::string& cause) {
  return fail(Errc::store_damaged,
              cause +
                  "; this store must not be used again, so remove its directory and replace this "
                  "lock server. If it is the only one, first stop every job that uses its locks, "
                  "and expect fencing tokens to start over");
}

}  // namespace dexlock
