// The deadlines of the guardian and the sentinel. Like the end of a lease, a deadline has passed as
// soon as either clock has reached it.
//
// Threads: pure functions.
#pragma once

#include "base/instant.hpp"

namespace dexlock {

[[nodiscard]] constexpr Instant instant_after(Instant from, Nanoseconds span) {
  return {from.boot + span, from.raw + span};
}

// The result is zero or negative once the deadline has passed.
[[nodiscard]] Nanoseconds time_to_deadline(Instant deadline, Instant present);

// Returns how long a timer on the boot clock may run before the deadline has to be checked again.
[[nodiscard]] Nanoseconds sleep_before_deadline(Instant deadline, Instant present);

}  // namespace dexlock
