#include "cli/run/flock_options.hpp"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <cstddef>
#include <string_view>

namespace dexlock {
namespace {

struct FlockOption {
  std::string_view name;
  std::string_view advice;
};

constexpr std::string_view kUseTry = "use --try to exit if the lock is held";
constexpr std::string_view kIsExclusive = "leave it out, because locks are exclusive by default";
constexpr std::string_view kUseShell = "write NAME -- sh -c 'COMMAND'";
constexpr std::string_view kNoDescriptor =
    "leave it out, because the command does not inherit the lock";
constexpr std::string_view kUseRelease = "use get-lock and release-lock to unlock explicitly";

constexpr std::array kFlockOptions{
    FlockOption{"-n", kUseTry},
    FlockOption{"--nb", kUseTry},
    FlockOption{"--nonblock", kUseTry},
    FlockOption{"--nonblocking", kUseTry},
    FlockOption{"-w", "use --wait SECONDS to limit the wait"},
    FlockOption{"-s", "use --shared"},
    FlockOption{"-x", kIsExclusive},
    FlockOption{"-e", kIsExclusive},
    FlockOption{"--exclusive", kIsExclusive},
    FlockOption{"-c", kUseShell},
    FlockOption{"--command", kUseShell},
    FlockOption{"-o", kNoDescriptor},
    FlockOption{"--close", kNoDescriptor},
    FlockOption{"-u", kUseRelease},
    FlockOption{"--unlock", kUseRelease},
};

}  // namespace

std::optional<std::string> explain_flock_option(const CLI::App& app,
                                                std::span<const std::string> arguments) {
  bool has_name = false;
  for (std::size_t i = 0; i < arguments.size() && arguments[i] != "--"; ++i) {
    const std::string& argument = arguments[i];
    if (!argument.starts_with('-')) {
      if (has_name) {
        break;
      }
      has_name = true;
      continue;
    }
    const std::string name =
        argument.substr(0, argument.starts_with("--") ? argument.find('=') : 2);
    if (const CLI::Option* own = app.get_option_no_throw(name)) {
      i += own->get_items_expected_min() > 0 && name == argument ? 1U : 0U;
      continue;
    }
    const auto known = std::ranges::find(kFlockOptions, name, &FlockOption::name);
    if (known != kFlockOptions.end()) {
      return "run: " + name + " is an option of flock, not of dex-lock; " +
             std::string(known->advice);
    }
  }
  return std::nullopt;
}

}  // namespace dexlock
