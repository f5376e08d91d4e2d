#include "client/host/home_directory.hpp"

#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <vector>

namespace dexlock {
namespace {

using std::filesystem::path;

constexpr std::size_t kPasswordEntryBytesMax = 1024 * 1024;

std::optional<path> home_of_environment() {
  const char* home = std::getenv("HOME");
  return home != nullptr && *home == '/' ? std::optional<path>(home) : std::nullopt;
}

// `lookup` is getpwuid_r or getpwnam_r.
template <class Lookup, class Key>
std::optional<UserAccount> look_up_account(Lookup lookup, Key key) {
  for (std::size_t size = 4096; size <= kPasswordEntryBytesMax; size *= 4) {
    std::vector<char> buffer(size);
    passwd entry{};
    passwd* found = nullptr;
    const int error = lookup(key, &entry, buffer.data(), buffer.size(), &found);
    if (error == ERANGE) {
      continue;
    }
    if (error != 0 || found == nullptr) {
      return std::nullopt;
    }
    const bool has_home = found->pw_dir != nullptr && *found->pw_dir == '/';
    return UserAccount{found->pw_uid, has_home ? std::optional<path>(found->pw_dir) : std::nullopt};
  }
  return std::nullopt;
}

std::optional<path> home_of_user_database() {
  const auto account = look_up_account(::getpwuid_r, ::geteuid());
  return account ? account->home : std::nullopt;
}

bool is_own_directory(const path& dir) {
  struct stat status {};
  return ::stat(dir.c_str(), &status) == 0 && S_ISDIR(status.st_mode) &&
         status.st_uid == ::geteuid();
}

}  // namespace

std::optional<UserAccount> user_account(const std::string& name) {
  return look_up_account(::getpwnam_r, name.c_str());
}

std::optional<path> home_directory() {
  auto home = home_of_environment();
  return home ? home : home_of_user_database();
}

std::optional<path> own_home_directory() {
  for (const auto& home : {home_of_environment(), home_of_user_database()}) {
    if (home && is_own_directory(*home)) {
      return home;
    }
  }
  return std::nullopt;
}

}  // namespace dexlock
