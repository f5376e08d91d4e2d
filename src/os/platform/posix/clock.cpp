// POSIX has no clock that counts sleep, so boot_time() adds the forward steps of the wall clock to
// the monotonic clock. Setting the wall clock forward can then cost a lease, but not safety.
//
// The steps are counted in shared memory, which lasts until the next boot. A new process therefore
// knows that the machine has slept since an earlier process saved its lease.
#include "os/platform/clock.hpp"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <expected>
#include <string>

#include "os/platform/monotonic_clock.hpp"
#include "os/platform/unique_fd.hpp"
#include "os/platform/wall_steps.hpp"
#include "protocol/lease/timing.hpp"

namespace dexlock {
namespace {

std::string shared_clock_name() { return "/dex-lock-clock-" + std::to_string(::geteuid()); }

// The error value is the errno.
std::expected<WallSteps*, int> map_shared_steps() {
  const UniqueFd memory(::shm_open(shared_clock_name().c_str(), O_RDWR | O_CREAT, 0600));
  struct stat status {};
  if (memory.get() < 0 || ::fstat(memory.get(), &status) != 0) {
    return std::unexpected(errno);
  }
  if (status.st_uid != ::geteuid()) {
    return std::unexpected(EACCES);
  }
  if (status.st_size == 0 && ::ftruncate(memory.get(), sizeof(WallSteps)) != 0) {
    return std::unexpected(errno);
  }
  void* const mapped =
      ::mmap(nullptr, sizeof(WallSteps), PROT_READ | PROT_WRITE, MAP_SHARED, memory.get(), 0);
  if (mapped == MAP_FAILED) {
    return std::unexpected(errno);
  }
  return static_cast<WallSteps*>(mapped);
}

const std::expected<WallSteps*, int>& shared_steps() {
  static const auto steps = map_shared_steps();
  return steps;
}

}  // namespace

Nanoseconds boot_time() {
  static WallSteps private_steps;  // These serve only until check_lease_clock() has refused.
  const Nanoseconds slept = shared_steps().value_or(&private_steps)->update(wall_offset);
  return raw_time() + slept;
}

Nanoseconds raw_time() { return read_clock(CLOCK_MONOTONIC); }

Nanoseconds monotonic_time() { return read_clock(CLOCK_MONOTONIC); }

std::uint32_t clock_drift_ppm() { return kWideDriftPpm; }

Result<void> check_lease_clock() {
  if (shared_steps()) {
    return {};
  }
  return fail(Errc::io,
              "refusing to use locks, because a lease could outlast a sleep of this machine "
              "unnoticed: cannot open the shared memory object " +
                  shared_clock_name() + ": " + std::strerror(shared_steps().error()) +
                  "; allow POSIX shared memory, and remove that object if another user owns it");
}

}  // namespace dexlock
