#include "client/config/local_fallback.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <string_view>
#include <utility>

namespace dexlock {
namespace {

constexpr std::string_view kFallbackRemedy =
    "list the servers in /etc/dex-lock/lock_servers, or set DEXLOCK_SERVERS or DEXLOCK_CONF (cron "
    "and sudo do not pass these variables on) | to use local locks instead, set DEXLOCK_LOCAL=1";

}  // namespace

LocalFallback::LocalFallback(const LocalPaths& paths, const std::string& local_group) {
  const auto add = [&](const LocalPaths& state, const std::string& sudo_user) {
    for (UsedGroup& group : groups_on_servers(state, local_group)) {
      uses_.push_back({state, std::move(group), sudo_user});
    }
  };
  add(paths, "");
  if (const char* user = std::getenv("SUDO_USER"); user != nullptr && *user != '\0') {
    for (const LocalPaths& state : local_paths_of_user(user)) {
      add(state, user);
    }
  }
}

std::string LocalFallback::user_of(const Use& use) {
  return use.sudo_user.empty() ? "this user" : "user " + use.sudo_user + " (SUDO_USER)";
}

// Nothing from another user's files is ever printed. They could be links to files that only root
// may read.
std::string LocalFallback::servers_of(const Use& use) {
  return use.sudo_user.empty() ? "lock servers (" + used_group_text(use.group) + ")"
                               : "lock servers";
}

Result<void> LocalFallback::check(const std::string& name) const {
  for (const Use& use : uses_) {
    if (has_used_lock(use.paths, use.group, name)) {
      return fail(Errc::bad_config,
                  fmt::format("no lock servers are configured, but {} has used the lock {} on {} | "
                              "a local lock would not keep out jobs that use those servers | {}",
                              user_of(use), name, servers_of(use), kFallbackRemedy));
    }
  }
  return {};
}

std::optional<std::string> LocalFallback::warning() const {
  const auto use =
      std::ranges::find_if(uses_, [](const Use& one) { return !one.group.only_clients; });
  if (use == uses_.end()) {
    return std::nullopt;
  }
  return fmt::format(
      "warning: no lock servers are configured, so this lock is local, although {} has used {} "
      "before | {}",
      user_of(*use), servers_of(*use), kFallbackRemedy);
}

}  // namespace dexlock
