#include "os/platform/watchdog_device.hpp"

#include <cerrno>

namespace dexlock {

WatchdogDriver watchdog_driver(const std::string& /*device*/) { return {}; }

std::optional<WatchdogSetting> set_watchdog_timeout(int /*fd*/, std::chrono::seconds /*timeout*/) {
  errno = ENOTSUP;
  return std::nullopt;
}

}  // namespace dexlock
