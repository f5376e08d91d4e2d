#include "os/platform/clock.hpp"
#include "os/platform/wall_steps.hpp"

namespace dexlock {

// A reading is repeated if the thread was interrupted in the middle of it.
Nanoseconds wall_offset() {
  while (true) {
    const Nanoseconds before = read_clock(CLOCK_MONOTONIC);
    const Nanoseconds wall = read_clock(CLOCK_REALTIME);
    if (read_clock(CLOCK_MONOTONIC) - before < WallSteps::kTolerance / 2) {
      return wall - before;
    }
  }
}

}  // namespace dexlock
