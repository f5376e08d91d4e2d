#include <array>

#include "base/invariant.hpp"
#include "os/platform/bsd/sysctl.hpp"
#include "os/platform/wall_steps.hpp"

namespace dexlock {

// The kernel's boot time is this offset. A library such as libfaketime does not change it, so one
// process with a false wall clock cannot end the leases of the others.
Nanoseconds wall_offset() {
  std::array name{CTL_KERN, KERN_BOOTTIME};
  timeval time{};
  std::size_t size = sizeof time;
  INVARIANT(::sysctl(name.data(), 2, &time, &size, nullptr, 0) == 0);
  return std::chrono::seconds(time.tv_sec) + std::chrono::microseconds(time.tv_usec);
}

}  // namespace dexlock
