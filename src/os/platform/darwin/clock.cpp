// Neither of these clocks is slewed. CLOCK_MONOTONIC is unsuitable, because macOS derives it from
// the wall clock.
#include "os/platform/clock.hpp"

#include "os/platform/monotonic_clock.hpp"
#include "protocol/lease/timing.hpp"

namespace dexlock {

Nanoseconds boot_time() { return read_clock(CLOCK_MONOTONIC_RAW); }  // mach_continuous_time()

Nanoseconds raw_time() { return read_clock(CLOCK_UPTIME_RAW); }  // mach_absolute_time()

Nanoseconds monotonic_time() { return raw_time(); }

std::uint32_t clock_drift_ppm() { return kDriftPpm; }

Result<void> check_lease_clock() { return {}; }

}  // namespace dexlock
