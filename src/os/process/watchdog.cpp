#include "os/process/watchdog.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include "base/try.hpp"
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

// These drivers can reset the machine later than they report. The names are their identities in
// Linux 6.1 and 6.12. docs/reference/run.md has the reasons.
struct LateDriver {
  std::string_view name;
  int percent = 100;
  std::chrono::seconds extra{};
};
constexpr std::array kLateDrivers{
    LateDriver{"iTCO_wdt", 200},
    LateDriver{"wdat_wdt", 200},
    LateDriver{"NV_TCO", 200},
    LateDriver{"SBSA Generic Watchdog", 200},
    LateDriver{"SiByte Watchdog", 200},
    LateDriver{"max63xx Watchdog", 300},
    LateDriver{"IB700 WDT", 120, std::chrono::seconds(2)},
    LateDriver{"Synopsys DesignWare Watchdog", 100, std::chrono::seconds(2)},
    LateDriver{"VIA watchdog", 100, std::chrono::seconds(2)},
    LateDriver{"W83877F", 100, std::chrono::seconds(2)},
    LateDriver{"SBC60xx", 100, std::chrono::seconds(2)},
    LateDriver{"ALiM7101", 100, std::chrono::seconds(2)},
    LateDriver{"PCWD", 100, std::chrono::seconds(2)},
    LateDriver{"wdrtas", 100, std::chrono::seconds(60)}};

// The margin covers inexact oscillators, and the time between the check of the lease and the write.
constexpr int kMarginPercent = 3;
constexpr std::chrono::milliseconds kResetMargin{500};

Result<void> check_driver(const std::string& device, const WatchdogDriver& driver) {
  if (driver.only_raises_alarm) {
    return fail(Errc::bad_argument,
                device + ": this watchdog (" + driver.name +
                    ") only raises an alarm, and never resets the machine; use another device in "
                    "/dev/watchdog*, or softdog");
  }
  if (driver.cannot_be_disarmed) {
    return fail(Errc::bad_argument,
                device +
                    ": this watchdog cannot be disarmed (nowayout), so it would reset the machine "
                    "even after a normal exit; load its driver (" +
                    driver.name + ") with nowayout=0");
  }
  if (driver.is_disarmed_by_close) {
    return fail(Errc::bad_argument,
                device +
                    ": the driver does not support magic close, so killing dex-lock with kill -9 "
                    "would disarm the watchdog; use another driver, such as softdog");
  }
  return {};
}

// `timeout` is one that the device has, or its shortest.
Result<void> check_speed(const std::string& device, const std::string& driver,
                         std::chrono::seconds timeout, const StopLadder& ladder) {
  const std::chrono::seconds most = watchdog_timeout(driver, ladder);
  if (most.count() == 0) {
    return fail(Errc::bad_argument,
                device + ": the lease is too short for a watchdog, which needs at least " +
                    text_of(latest_reset(driver, std::chrono::seconds(1))) +
                    " to reset the machine; use a longer --timeout or --stop-timeout");
  }
  if (timeout > most) {
    return fail(
        Errc::bad_argument,
        device +
            ": this watchdog is too slow to reset the machine before the lease expires (it needs " +
            text_of(timeout) + ", but the limit is " + text_of(most) +
            "); use a longer --timeout or --stop-timeout");
  }
  return {};
}

// A driver refuses a timeout above its maximum, which not all drivers publish.
Result<std::chrono::seconds> adjust_timeout(const std::string& device, int fd,
                                            std::chrono::seconds most) {
  for (std::chrono::seconds timeout = most; timeout.count() > 0; timeout /= 2) {
    if (const auto reported = set_watchdog_timeout(fd, timeout)) {
      return *reported;
    }
    if (errno != EINVAL) {
      return fail(Errc::io, device + " is not a watchdog with an adjustable timeout: " +
                                std::strerror(errno));
    }
  }
  return fail(Errc::bad_argument, device + ": this watchdog accepts no timeout of " +
                                      text_of(most) +
                                      " or less; use a longer --timeout or --stop-timeout");
}

// Returns the longest time from a feeding to the reset.
Result<std::chrono::milliseconds> configure_device(const std::string& device, int fd,
                                                   const StopLadder& ladder) {
  const auto driver = opened_watchdog_driver(fd);
  if (!driver) {
    return fail(Errc::io,
                device + " is not a watchdog with an adjustable timeout: " + std::strerror(errno));
  }
  TRY(check_driver(device, *driver));
  TRY(check_speed(device, driver->name, {}, ladder));
  TRY_ASSIGN(const auto timeout,
             adjust_timeout(device, fd, watchdog_timeout(driver->name, ladder)));
  TRY(check_speed(device, driver->name, timeout, ladder));
  return latest_reset(driver->name, timeout);
}

}  // namespace

std::chrono::milliseconds latest_reset(std::string_view driver, std::chrono::seconds timeout) {
  const auto* const found = std::ranges::find(kLateDrivers, driver, &LateDriver::name);
  const LateDriver late = found == kLateDrivers.end() ? LateDriver{} : *found;
  const auto usual = std::chrono::milliseconds(timeout) * late.percent / 100 + late.extra;
  return usual + usual * kMarginPercent / 100 + kResetMargin;
}

std::chrono::seconds watchdog_timeout(std::string_view driver, const StopLadder& ladder) {
  constexpr std::chrono::seconds kLongest = std::chrono::hours(1);
  const auto room = ladder.gone_by - ladder.degraded_at;
  auto timeout = std::min(std::chrono::floor<std::chrono::seconds>(room), kLongest);
  while (timeout.count() > 0 && latest_reset(driver, timeout) > room) {
    --timeout;
  }
  return std::max(timeout, std::chrono::seconds(0));
}

Result<void> Watchdog::check(const std::string& device) {
  if (!abilities().supports_watchdog) {
    return fail(Errc::bad_argument,
                device + ": dex-lock can use a watchdog only on Linux; remove the option");
  }
  return check_driver(device, watchdog_driver(device));
}

Result<void> Watchdog::check_ready(const std::string& device, const StopLadder& ladder,
                                   bool may_be_armed) {
  // The caller may be an operator without the supervisor's permissions.
  if (::access(device.c_str(), F_OK) != 0) {
    return fail(Errc::io, device + " cannot be opened: " + std::strerror(errno) +
                              "; load its driver now and at every boot, as in modprobe softdog");
  }
  const WatchdogDriver driver = watchdog_driver(device);
  TRY(check_driver(device, driver));
  if (driver.is_armed && !may_be_armed) {
    return fail(Errc::io, device +
                              " is in use; stop the program or package that uses it, or unset "
                              "systemd's RuntimeWatchdogSec");
  }
  return check_speed(device, driver.name, driver.shortest_timeout, ladder);
}

Result<Watchdog> Watchdog::open(const std::string& device, const StopLadder& ladder) {
  TRY(check_speed(device, {}, {}, ladder));
  TRY(check(device));
  UniqueFd opened(::open(device.c_str(), O_WRONLY | O_CLOEXEC));
  if (opened.get() < 0) {
    return fail(Errc::io, "cannot open watchdog " + device + ": " + std::strerror(errno));
  }
  const auto time = configure_device(device, opened.get(), ladder);
  Watchdog watchdog(std::move(opened), time.value_or(std::chrono::milliseconds(0)));
  if (!time) {
    watchdog.disarm();  // IPMI's driver stays armed without this, although it claims otherwise.
    return std::unexpected(time.error());
  }
  return watchdog;
}

void Watchdog::feed() const { static_cast<void>(!::write(device_.get(), &kFood, 1)); }

void Watchdog::disarm() const { static_cast<void>(!::write(device_.get(), &kDisarm, 1)); }

}  // namespace dexlock
