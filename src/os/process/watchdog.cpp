#include "os/process/watchdog.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "os/duration_text.hpp"
#include "os/platform/abilities.hpp"
#include "os/platform/watchdog_device.hpp"

namespace dexlock {
namespace {

constexpr char kFood = '\0';
constexpr char kDisarm = 'V';

std::string text_of(std::chrono::nanoseconds span) {
  return duration_text(std::chrono::duration_cast<std::chrono::milliseconds>(span));
}

// Without it the kernel disarms the device whenever it is closed.
Result<void> check_magic_close(const std::string& device, bool is_disarmed_by_close) {
  if (!is_disarmed_by_close) {
    return {};
  }
  return fail(Errc::bad_argument,
              device +
                  ": the driver does not support magic close, so killing dex-lock with kill -9 "
                  "would disarm the watchdog; use another driver, such as softdog");
}

}  // namespace

std::chrono::seconds watchdog_time(const StopLadder& ladder) {
  return std::max(std::chrono::floor<std::chrono::seconds>(ladder.gone_by - ladder.degraded_at),
                  std::chrono::seconds(0));
}

bool may_feed(std::chrono::nanoseconds elapsed, std::chrono::seconds time,
              const StopLadder& ladder) {
  return elapsed + time <= ladder.gone_by;
}

Result<void> Watchdog::check(const std::string& device) {
  if (!abilities().supports_watchdog) {
    return fail(Errc::bad_argument,
                device + ": dex-lock can use a watchdog only on Linux; remove the option");
  }
  const WatchdogDriver driver = watchdog_driver(device);
  if (driver.cannot_be_disarmed) {
    return fail(Errc::bad_argument,
                device +
                    ": this watchdog cannot be disarmed (nowayout), so it would reset the machine "
                    "even after a normal exit; load its driver (" +
                    driver.name + ") with nowayout=0");
  }
  return check_magic_close(device, driver.is_disarmed_by_close);
}

Result<Watchdog> Watchdog::open(const std::string& device, const StopLadder& ladder) {
  const std::chrono::seconds most = watchdog_time(ladder);
  if (most.count() == 0) {
    return fail(Errc::bad_argument,
                device +
                    ": the lease is too short for a watchdog, which needs at least 1 s to reset "
                    "the machine; use a longer --timeout or --stop-timeout");
  }
  if (const auto checked = check(device); !checked) {
    return std::unexpected(checked.error());
  }
  UniqueFd opened(::open(device.c_str(), O_WRONLY | O_CLOEXEC));
  if (opened.get() < 0) {
    return fail(Errc::io, "cannot open watchdog " + device + ": " + std::strerror(errno));
  }
  const auto setting = set_watchdog_timeout(opened.get(), most);
  if (!setting) {
    const std::string why = std::strerror(errno);
    static_cast<void>(!::write(opened.get(), &kDisarm, 1));
    return fail(Errc::io, device + " is not a watchdog with an adjustable timeout: " + why);
  }
  if (const auto checked = check_magic_close(device, setting->is_disarmed_by_close); !checked) {
    return std::unexpected(checked.error());  // and closed: disarmed
  }
  Watchdog watchdog(std::move(opened), setting->timeout);
  if (watchdog.time_ > most) {
    watchdog.disarm();
    return fail(
        Errc::bad_argument,
        device +
            ": this watchdog is too slow to reset the machine before the lease expires (it needs " +
            text_of(watchdog.time_) + ", but the limit is " + text_of(most) +
            "); use a longer --timeout or --stop-timeout");
  }
  return watchdog;
}

void Watchdog::feed() const { static_cast<void>(!::write(device_.get(), &kFood, 1)); }

void Watchdog::disarm() const { static_cast<void>(!::write(device_.get(), &kDisarm, 1)); }

}  // namespace dexlock
