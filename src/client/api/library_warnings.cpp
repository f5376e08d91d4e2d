#include "client/api/library_warnings.hpp"

#include <fmt/format.h>

#include <atomic>

#include "client/api/server_condition.hpp"
#include "client/config/hidden_config.hpp"
#include "client/host/warn.hpp"
#include "os/platform/library_installations.hpp"

namespace dexlock {
namespace {

// A child of fork() inherits this value.
constinit std::atomic<LibraryUser> library_user = LibraryUser::application;

// Using that configuration instead would move the locks of programs that are already deployed.
bool warn_of_ignored_installation(const ClientContext& context, const ConfigPlaces& places) {
  for (const auto& prefix : library_installations()) {
    const auto dir = prefix / "conf";
    if (selects_other_locks(dir, places, context.config, context.paths.state())) {
      warn_once(fmt::format(
          "warning: this program ignores {0}, because it is not in {1} | {2}, so a command of that "
          "installation can hold the same lock | to share the locks, stop all copies of this "
          "program, and set DEXLOCK_CONF={3} | to keep them separate, set {4}",
          (places.servers ? dir : dir / "lock_servers").native(), (prefix / "bin").native(),
          context.config.embedded_default ? "its locks are local"
                                          : "it uses " + context.config.origin(),
          dir.native(),
          context.config.embedded_default ? "DEXLOCK_LOCAL=1"
                                          : "DEXLOCK_CONF to this program's own configuration"));
      return true;
    }
  }
  return false;
}

}  // namespace

void set_library_user(LibraryUser user) noexcept {
  library_user = user;
  set_serves_application(user != LibraryUser::command);
}

void warn_application(const ClientContext& context) {
  if (library_user != LibraryUser::command) {
    warn_application(context, standard_config_places());
  }
}

void warn_application(const ClientContext& context, const ConfigPlaces& places) {
  if (places.of_client || places.local || places.explicit_dir ||
      (library_user == LibraryUser::application && warn_of_ignored_installation(context, places))) {
    return;
  }
  // After reconfigure has moved the local store, the default leads to servers. A user who has used
  // servers before gets a more specific warning.
  if (context.config.embedded_default && !context.memory.members().instead_of_listed() &&
      !context.fallback.warning()) {
    warn_once(
        "warning: no lock servers are configured, so this program's locks are local | other hosts, "
        "containers and users can hold the same locks at the same time | set DEXLOCK_SERVERS to "
        "share the locks, or DEXLOCK_LOCAL=1 if local locks are what you want | a program can "
        "also name its servers in code, with a Client");
  }
}

}  // namespace dexlock
