#include "client/config/config_places.hpp"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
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

// Recognizes environment variables that were probably meant to be DEXLOCK_SERVERS or DEXLOCK_CONF.
// Ignoring such a variable would select different locks than the user intended.
constexpr std::string_view kServersName = "DEXLOCK_SERVERS";
constexpr std::string_view kConfName = "DEXLOCK_CONF";

// Likely guesses, in upper case and without separators.
constexpr std::array<std::pair<std::string_view, std::string_view>, 10> kGuessedNames{{
    {"DEXLOCKLOCKSERVERS", kServersName},
    {"DEXLOCKSERVERLIST", kServersName},
    {"DEXLOCKHOSTS", kServersName},
    {"DEXLOCKENDPOINTS", kServersName},
    {"DEXLOCKCONFIG", kConfName},
    {"DEXLOCKCONFIGURATION", kConfName},
    {"DEXLOCKCONFDIR", kConfName},
    {"DEXLOCKCONFIGDIR", kConfName},
    {"DEXLOCKCONFPATH", kConfName},
    {"DEXLOCKCONFIGPATH", kConfName},
}};

std::string folded_name(std::string_view name) {
  std::string folded;
  for (const char c : name) {
    if (c != '_' && c != '-' && c != ' ') {
      folded += c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
    }
  }
  return folded;
}

// Returns true if at most one letter is missing, extra, wrong, or swapped with its neighbor.
bool is_within_one_typo(std::string_view a, std::string_view b) {
  while (!a.empty() && !b.empty() && a.front() == b.front()) {
    a.remove_prefix(1);
    b.remove_prefix(1);
  }
  while (!a.empty() && !b.empty() && a.back() == b.back()) {
    a.remove_suffix(1);
    b.remove_suffix(1);
  }
  return (a.size() <= 1 && b.size() <= 1) ||
         (a.size() == 2 && b.size() == 2 && a[0] == b[1] && a[1] == b[0]);
}

// Returns the variable that `name` was probably meant to be. Returns nothing for a correct name and
// for an unrelated one.
std::optional<std::string_view> intended_variable(std::string_view name) {
  if (name == kServersName || name == kConfName ||
      !(name.starts_with('D') || name.starts_with('d'))) {
    return std::nullopt;
  }
  const std::string folded = folded_name(name);
  for (const std::string_view known : {kServersName, kConfName}) {
    if (is_within_one_typo(folded, folded_name(known))) {
      return known;
    }
  }
  const auto guessed = std::ranges::find_if(
      kGuessedNames, [&folded](const auto& guess) { return guess.first == folded; });
  return guessed == kGuessedNames.end() ? std::nullopt : std::optional(guessed->second);
}

// Returns a message about the first misnamed variable in the environment that is not empty.
std::optional<std::string> misnamed_variable_text() {
  for (char** entry = own_environment(); entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view setting = *entry;
    const std::string_view name = setting.substr(0, setting.find('='));
    const auto intended = intended_variable(name);
    if (intended && setting.size() > name.size() + 1 &&
        std::getenv(std::string(*intended).c_str()) == nullptr) {
      return fmt::format("{} is set, but dex-lock does not read that variable. Rename it to {}",
                         name, *intended);
    }
  }
  return std::nullopt;
}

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
std::optional<HiddenHome> find_hidden_home(const path& user_dir) {
  if (user_dir.empty() || ::access(user_dir.parent_path().parent_path().c_str(), X_OK) == 0) {
    return std::nullopt;
  }
  const bool looks_empty = errno == ENOENT;
  if (!private_mount_of(user_dir, PrivateMounts::memory)) {
    return std::nullopt;
  }
  return HiddenHome{.user_dir = user_dir, .looks_empty = looks_empty};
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

std::string HiddenHome::problem() const {
  return fmt::format(
      "this service cannot see the home directory (ProtectHome=), so it cannot use the lock "
      "servers "
      "in {} or the user's local locks",
      user_dir.native());
}

std::string HiddenHome::remedy() {
  return "list the servers in /etc/dex-lock/lock_servers, or set ProtectHome=read-only | if only "
         "the processes of this service use the locks, set DEXLOCK_LOCAL=1";
}

ConfigPlaces default_config_places(std::optional<path> explicit_dir) {
  const path program_dir = directory_of_program();
  ConfigPlaces places{
      .explicit_dir = std::move(explicit_dir),
      .installation_dir = program_dir.empty() ? path() : program_dir.parent_path() / "conf",
      .user_dir = user_conf(),
      .system_dir = "/etc/dex-lock",
      .program_dir = program_dir};
  places.hidden_home = places.explicit_dir ? std::nullopt : find_hidden_home(places.user_dir);
  if (places.hidden_home) {
    places.user_dir.clear();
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
  places.misnamed = places.of_client ? std::nullopt : misnamed_variable_text();
  return places;
}

Result<LocalPaths> local_paths_for(const ConfigPlaces& places) {
  LocalPlaces local = standard_local_places();
  local.of_client = places.of_client;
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
