#include "os/platform/watchdog_device.hpp"

#include <linux/watchdog.h>
#include <sys/ioctl.h>

#include <cstdlib>
#include <filesystem>
#include <system_error>

#include "os/platform/files.hpp"

namespace dexlock {
namespace {

// Returns an empty string if the kernel does not provide the attribute.
std::string watchdog_attribute(const std::string& device, const std::string& attribute) {
  std::error_code error;
  const std::string name = std::filesystem::canonical(device, error).filename();
  const std::string directory = "/sys/class/watchdog/" + (name == "watchdog" ? "watchdog0" : name);
  const std::string text = read_whole(directory + '/' + attribute).value_or("");
  return text.substr(0, text.find('\n'));
}

}  // namespace

WatchdogDriver watchdog_driver(const std::string& device) {
  const std::string options = watchdog_attribute(device, "options");
  const bool has_magic_close =
      (std::strtoull(options.c_str(), nullptr, 16) & WDIOF_MAGICCLOSE) != 0;
  return {.name = watchdog_attribute(device, "identity"),
          .cannot_be_disarmed = watchdog_attribute(device, "nowayout") == "1",
          .is_disarmed_by_close = !options.empty() && !has_magic_close};
}

std::optional<WatchdogSetting> set_watchdog_timeout(int fd, std::chrono::seconds timeout) {
  watchdog_info support{};
  int seconds = static_cast<int>(timeout.count());
  if (::ioctl(fd, WDIOC_GETSUPPORT, &support) != 0 ||
      ::ioctl(fd, WDIOC_SETTIMEOUT, &seconds) != 0 ||
      ::ioctl(fd, WDIOC_GETTIMEOUT, &seconds) != 0) {
    return std::nullopt;
  }
  return WatchdogSetting{.timeout = std::chrono::seconds(seconds),
                         .is_disarmed_by_close = (support.options & WDIOF_MAGICCLOSE) == 0};
}

}  // namespace dexlock
