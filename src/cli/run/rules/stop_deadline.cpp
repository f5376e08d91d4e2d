#include "cli/run/rules/stop_deadline.hpp"

#include <chrono>

namespace dexlock {

Nanoseconds time_to_deadline(Instant deadline, Instant present) {
  return -elapsed_for_holder(deadline, present);
}

// The boot clock runs up to a tenth too slowly while the system time is being corrected.
Nanoseconds sleep_before_deadline(Instant deadline, Instant present) {
  const Nanoseconds left = time_to_deadline(deadline, present);
  return left > std::chrono::milliseconds(10) ? left - left / 9 : left;
}

}  // namespace dexlock
