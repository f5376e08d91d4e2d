#include "client/config/lock_scope.hpp"

#include <fmt/format.h>

#include "client/host/who_text.hpp"

namespace dexlock {

std::string lock_scope_text(const Config& config) {
  if (config.embedded_default) {
    return fmt::format(
        "only user {} on this machine, because no lock servers are configured ({}); to share "
        "locks among all users of a machine, see `man dex-lock`",
        who_here(0, "").user, config.servers.front().path);
  }
  std::string servers;
  for (const ServerEntry& entry : config.servers) {
    servers += (servers.empty() ? "" : " ") + entry.shown;
  }
  return fmt::format("all clients of {} ({})", servers, config.source);
}

}  // namespace dexlock
