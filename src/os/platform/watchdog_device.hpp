// Access to a watchdog device. This needs Abilities::supports_watchdog.
//
// Threads: any.
#pragma once

#include <chrono>
#include <optional>
#include <string>

namespace dexlock {

struct WatchdogDriver {
  std::string name;
  bool cannot_be_disarmed = false;
  bool is_disarmed_by_close = false;  // The driver does not support "magic close".
};

// Returns what is known without opening the device, which would arm it.
[[nodiscard]] WatchdogDriver watchdog_driver(const std::string& device);

struct WatchdogSetting {
  std::chrono::seconds timeout{};  // The driver may have rounded it.
  bool is_disarmed_by_close = false;
};

// Returns nothing and sets errno if the device has no adjustable timeout.
[[nodiscard]] std::optional<WatchdogSetting> set_watchdog_timeout(int fd,
                                                                  std::chrono::seconds timeout);

}  // namespace dexlock
