// How long an outage of the lock servers may last before a holder has to stop its work.
//
// Threads: pure functions.
#pragma once

#include "protocol/lease/timing.hpp"

namespace dexlock {

// In the worst case, the outage begins just before a renewal is due. A renewal must then be
// confirmed before the stop signal, so the outage includes the time to reconnect and renew.
[[nodiscard]] constexpr Nanoseconds survivable_outage(const Terms& terms) {
  return stop_ladder(terms).signal_at - renewal_period(terms);
}

}  // namespace dexlock
