// Finds out whether holders are alive by comparing several readings of their locks. Servers do not
// record when a heartbeat arrived, so a single reading is not enough on a host without saved state.
//
// Threads: one.
#pragma once

#include <chrono>

#include "dexlock/inspection.hpp"

namespace dexlock {

// Returns true if `holder` has acquired the lock or sent a heartbeat since the reading `earlier`.
[[nodiscard]] bool was_active_since(const HolderStatus& holder, const LockStatus& earlier);

// Reads the lock again until each holder in `first` has sent a heartbeat, lapsed or left, or until
// `deadline`. Returns the latest reading.
[[nodiscard]] LockStatus watch_heartbeats(Inspector& inspector, const LockStatus& first,
                                          std::chrono::steady_clock::time_point deadline);

// Returns true if enough servers have shown the lock for the reading to be current.
[[nodiscard]] bool is_read_from_majority(const OneLockStatus& reading);

}  // namespace dexlock
