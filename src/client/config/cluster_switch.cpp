#include "client/config/cluster_switch.hpp"

#include <fmt/format.h>

#include <cstddef>
#include <cstdlib>

#include "client/host/warn.hpp"

namespace dexlock {
namespace {

struct ClusterUses {
  StatePath file;
  std::string now;
  std::string latest;  // This and the next are empty if there was no such use.
  std::string before_latest;
};

// All fields are empty for other kinds of stores.
ClusterUses cluster_uses(const ClientContext& context) {
  constexpr std::size_t kBytesMax = 8192;
  ClusterUses uses{.now = chosen_place(context.config).text};
  if (!uses.now.empty()) {
    std::string key = context.config.servers.front().shown;
    // Clients with a kubeconfig each use different clusters on purpose.
    if (const char* file = std::getenv("KUBECONFIG"); file != nullptr && context.config.of_client) {
      key += fmt::format("\n{}", file);
    }
    uses.file = HostMemory::group_file(context.paths.state(), key).with_suffix(".clusters");
    const std::string text = uses.file.read_terminated(kBytesMax).value_or("");
    if (const std::size_t end = text.find('\n'); end != std::string::npos) {
      uses.latest = text.substr(0, end);
      uses.before_latest = text.substr(end + 1);
    }
  }
  return uses;
}

}  // namespace

std::optional<std::string> cluster_switch_warning(const ClientContext& context) {
  const ClusterUses uses = cluster_uses(context);
  if (uses.latest.empty() || uses.latest == uses.now) {
    return std::nullopt;
  }
  const std::string& address = context.config.servers.front().shown;
  return fmt::format(
      "warning: {} now selects {} | on this host, it last selected {} | each cluster and namespace "
      "has its own locks and reservations | {}",
      address, uses.now, uses.latest, chosen_place(context.config).advice);
}

// A job that continues in the old cluster must not hide a switch back to it from the user.
void note_cluster_use(const ClientContext& context) {
  const ClusterUses uses = cluster_uses(context);
  if (uses.latest != uses.now &&
      (uses.latest.empty() || !chosen_place(context.config).is_inherited)) {
    static_cast<void>(uses.file.replace(uses.now + '\n' + uses.latest + '\n'));
  }
}

void warn_of_reservation_elsewhere(const ClientContext& context, const std::string& name) {
  const ClusterUses uses = cluster_uses(context);
  const std::string& other = uses.latest == uses.now ? uses.before_latest : uses.latest;
  if (!other.empty()) {
    warn_once(fmt::format(
        "warning: no reservation of {} was ended in {} | this host has also used {} for {} | if "
        "you reserved the lock there, select that context and repeat this command",
        name, uses.now, context.config.servers.front().shown, other));
  }
}

}  // namespace dexlock
