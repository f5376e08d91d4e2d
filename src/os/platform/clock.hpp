// The clocks that leases are measured on. See docs/platforms.md.
//
// Threads: any.
#pragma once

#include <chrono>
#include <cstdint>
#include <ctime>

#include "base/instant.hpp"
#include "base/invariant.hpp"
#include "dexlock/error.hpp"

namespace dexlock {

// This clock counts the time that the machine sleeps. All processes of a user see the same value.
[[nodiscard]] Nanoseconds boot_time();
// This clock may stop while the machine sleeps. It is not slewed, if the system has such a clock.
[[nodiscard]] Nanoseconds raw_time();

[[nodiscard]] inline Instant now() { return Instant{boot_time(), raw_time()}; }

// Returns how far the rate of these clocks may differ from real time.
[[nodiscard]] std::uint32_t clock_drift_ppm();

// Fails if boot_time() cannot keep its promise in this process. No lock may be used then.
[[nodiscard]] Result<void> check_lease_clock();

[[nodiscard]] inline Nanoseconds read_clock(clockid_t clock) {
  timespec time{};
  INVARIANT(clock_gettime(clock, &time) == 0);
  return std::chrono::seconds(time.tv_sec) + Nanoseconds(time.tv_nsec);
}

}  // namespace dexlock
