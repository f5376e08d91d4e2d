#include "client/config/config_places.hpp"

#include <cstdlib>
#include <string_view>
#include <system_error>

#include "client/config/misnamed_variable.hpp"
#include "client/host/home_directory.hpp"

namespace dexlock {
namespace {

using std::filesystem::path;

path directory_of_program() {
  std::error_code error;
  // Of a program that was replaced while running the link reads "NAME (deleted)": its folder is
  // right.
  const path program = std::filesystem::read_symlink("/proc/self/exe", error);
  return error ? path() : program.parent_path();
}

path user_conf() {
  if (const char* xdg = std::getenv("XDG_CONFIG_HOME"); xdg != nullptr && *xdg == '/') {
    return path(xdg) / "dex-lock";
  }
  const auto home = home_directory();
  return home ? *home / ".config" / "dex-lock" : path();
}

}  // namespace

ConfigPlaces standard_config_places() {
  const path program_dir = directory_of_program();
  ConfigPlaces places{
      .explicit_dir = {},
      .installation_dir = program_dir.empty() ? path() : program_dir.parent_path() / "conf",
      .user_dir = user_conf(),
      .system_dir = "/etc/dex-lock",
      .program_dir = program_dir};
  if (const char* dir = std::getenv("DEXLOCK_CONF"); dir != nullptr) {
    places.explicit_dir = dir;
  }
  if (const char* servers = std::getenv("DEXLOCK_SERVERS"); servers != nullptr) {
    places.servers = servers;
  }
  if (const char* local = std::getenv("DEXLOCK_LOCAL");
      local != nullptr && *local != '\0' && std::string_view(local) != "0") {
    places.local = local;
  }
  places.misnamed = misnamed_variable_text();
  return places;
}

}  // namespace dexlock
