#include "os/platform/clock.hpp"

#include "protocol/lease/timing.hpp"

namespace dexlock {

Nanoseconds boot_time() { return read_clock(CLOCK_BOOTTIME); }

Nanoseconds raw_time() { return read_clock(CLOCK_MONOTONIC_RAW); }

std::uint32_t clock_drift_ppm() { return kDriftPpm; }

Result<void> check_lease_clock() { return {}; }

}  // namespace dexlock
