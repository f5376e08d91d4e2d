#include "os/platform/clock.hpp"

#include <sys/syscall.h>
#include <unistd.h>

#include <optional>

#include "os/platform/monotonic_clock.hpp"
#include "protocol/lease/timing.hpp"

namespace dexlock {
namespace {

// Reads the boot clock without the C library's function, which a preloaded library can replace.
std::optional<std::chrono::seconds> kernel_boot_time() {
#ifdef __LP64__  // A 32-bit system has two versions of the call.
  if (timespec time{}; ::syscall(SYS_clock_gettime, CLOCK_BOOTTIME, &time) == 0) {
    return std::chrono::seconds(time.tv_sec);
  }
#endif
  return std::nullopt;
}

}  // namespace

Nanoseconds boot_time() { return read_clock(CLOCK_BOOTTIME); }

Nanoseconds raw_time() { return read_clock(CLOCK_MONOTONIC_RAW); }

Nanoseconds monotonic_time() { return read_clock(CLOCK_MONOTONIC); }

std::uint32_t clock_drift_ppm() { return kDriftPpm; }

// The kernel compares deadlines with its own clock, and so do the other processes that share the
// saved state. With a fake clock, time limits never expire, and a live holder can appear dead.
Result<void> check_lease_clock() {
  constexpr std::chrono::seconds kTolerance{2};
  const auto before = kernel_boot_time();
  const Nanoseconds shown = boot_time();
  const auto after = kernel_boot_time();
  if (!before || !after || (*before - kTolerance < shown && shown < *after + kTolerance)) {
    return {};
  }
  return fail(Errc::bad_config,
              "cannot measure leases, because this process has a fake monotonic clock; use "
              "faketime --exclude-monotonic, or set FAKETIME_DONT_FAKE_MONOTONIC=1");
}

}  // namespace dexlock
