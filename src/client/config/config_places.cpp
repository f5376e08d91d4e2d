#include "client/config/config_places.hpp"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "base/quoted_text.hpp"
#include "base/text.hpp"
#include "client/host/home_directory.hpp"
#include "os/platform/machine.hpp"
#include "os/platform/mounts.hpp"
#include "os/platform/processes.hpp"

namespace dexlock {
namespace {

using std::filesystem::path;

path directory_of_program() { return own_program().parent_path(); }

path user_conf() {
  if (const char* xdg = std::getenv("XDG_CONFIG_HOME"); xdg != nullptr && *xdg == '/') {
    return path(xdg) / "dex-lock";
  }
  const auto home = home_directory();
  return home ? *home / ".config" / "dex-lock" : path();
}

// Only a process without a usable home directory gets as far as reading the mounts.
bool is_hidden_by_unit(const path& user_dir) {
  return !user_dir.empty() && ::access(user_dir.parent_path().parent_path().c_str(), X_OK) != 0 &&
         private_mount_of(user_dir);
}

// The same for names that a person takes for the same.
std::string gist(std::string_view name) {
  constexpr std::array<std::string_view, 5> kEndings{".txt", ".text", ".conf", ".cfg", ".ini"};
  std::string out = ascii_lowercase(name);
  for (const std::string_view ending : kEndings) {
    if (out.ends_with(ending)) {
      out.resize(out.size() - ending.size());
      break;
    }
  }
  std::erase_if(out, [](char c) { return c == '_' || c == '-' || c == ' '; });
  return out.ends_with('s') ? out.substr(0, out.size() - 1) : out;
}

}  // namespace

ConfigPlaces default_config_places(std::optional<path> explicit_dir) {
  const path program_dir = directory_of_program();
  ConfigPlaces places{
      .explicit_dir = std::move(explicit_dir),
      .installation_dir = program_dir.empty() ? path() : program_dir.parent_path() / "conf",
      .user_dir = user_conf(),
      .system_dir = "/etc/dex-lock",
      .program_dir = program_dir};
  if (!places.explicit_dir && is_hidden_by_unit(places.user_dir)) {
    places.hidden_user_dir = std::exchange(places.user_dir, path());
  }
  return places;
}

ConfigPlaces standard_config_places() {
  const char* const dir = std::getenv("DEXLOCK_CONF");
  ConfigPlaces places =
      default_config_places(dir != nullptr ? std::optional<path>(dir) : std::nullopt);
  if (const char* servers = std::getenv("DEXLOCK_SERVERS"); servers != nullptr) {
    places.servers = servers;
  }
  if (const char* local = std::getenv("DEXLOCK_LOCAL");
      local != nullptr && *local != '\0' && std::string_view(local) != "0") {
    places.local = local;
  }
  places.of_client = std::getenv("DEXLOCK_AGENT_CLIENT") != nullptr;
  // A Client's agent may have inherited DEXLOCK_GROUP, which belongs to another list.
  if (const char* group = std::getenv(places.of_client ? "DEXLOCK_AGENT_GROUP" : "DEXLOCK_GROUP")) {
    places.group = group;
  }
  if (const char* schema = places.of_client ? std::getenv("DEXLOCK_AGENT_LOCK_SCHEMA") : nullptr) {
    places.lock_schema = schema;
  }
  return places;
}

Result<LocalPaths> local_paths_for(const ConfigPlaces& places) {
  LocalPlaces local = standard_local_places();
  local.of_client = places.of_client;
  local.needs_store = places.local.has_value();
  if (places.state_dir) {
    local.explicit_dir = places.state_dir;
  }
  return local_paths_in(local);
}

std::optional<Error> foreign_home_error(const ConfigPlaces& places) {
  path closed = places.user_dir;
  struct stat status {};
  while (::stat(closed.c_str(), &status) != 0) {
    if (errno != EACCES || !closed.has_relative_path()) {
      return std::nullopt;
    }
    closed = closed.parent_path();
  }
  if (closed == places.user_dir || status.st_uid == ::geteuid()) {
    return std::nullopt;
  }
  const char* const xdg = std::getenv("XDG_CONFIG_HOME");
  return Error{
      Errc::bad_config,
      fmt::format("cannot check for a configuration in {0}, because {1} leads into a private "
                  "directory of user {2}, and this process runs as user {3} | files there could "
                  "select other locks | set {1} to this user's own directory, or set {4} to the "
                  "configuration directory, such as {5}",
                  quoted_text(places.user_dir.native(), places.user_dir.native().size()),
                  xdg != nullptr && *xdg == '/' ? "XDG_CONFIG_HOME" : "HOME", status.st_uid,
                  ::geteuid(),
                  places.of_client ? "the Client's config_dir (configDir)" : "DEXLOCK_CONF",
                  places.system_dir.native())};
}

std::optional<path> misnamed_file(const path& dir, std::string_view name) {
  std::error_code error;
  for (std::filesystem::directory_iterator at(dir, error), end; !error && at != end;
       at.increment(error)) {
    const std::string found = at->path().filename();
    if (found != name && gist(found) == gist(name)) {
      return at->path();
    }
  }
  return std::nullopt;
}

std::optional<path> misplaced_list(const ConfigPlaces& places, const path& dir) {
  std::vector<path> mistaken;
  if (dir == places.installation_dir && !places.program_dir.empty()) {
    mistaken = {places.program_dir, places.program_dir / "conf"};
  } else if (dir.filename() == "dex-lock") {
    mistaken = {dir.parent_path() / "dexlock", dir.parent_path() / "dex_lock"};
  }
  for (const path& other : mistaken) {
    std::error_code ignored;
    if (std::filesystem::is_regular_file(other / "lock_servers", ignored)) {
      return other / "lock_servers";
    }
  }
  return std::nullopt;
}

}  // namespace dexlock
