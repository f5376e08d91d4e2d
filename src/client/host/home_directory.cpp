#include "client/host/home_directory.hpp"

#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <system_error>
#include <vector>

namespace dexlock {
namespace {

using std::filesystem::path;

constexpr std::size_t kPasswordEntryBytesMax = 1024 * 1024;

std::optional<path> home_of_environment() {
  const char* home = std::getenv("HOME");
  return home != nullptr && *home == '/' ? std::optional<path>(home) : std::nullopt;
}

struct UserAccount {
  std::optional<path> home;
};

std::optional<UserAccount> look_up_own_account() {
  for (std::size_t size = 4096; size <= kPasswordEntryBytesMax; size *= 4) {
    std::vector<char> buffer(size);
    passwd entry{};
    passwd* found = nullptr;
    const int error = ::getpwuid_r(::geteuid(), &entry, buffer.data(), buffer.size(), &found);
    if (error == ERANGE) {
      continue;
    }
    if (error != 0 || found == nullptr) {
      return std::nullopt;
    }
    const bool has_home = found->pw_dir != nullptr && *found->pw_dir == '/';
    return UserAccount{has_home ? std::optional<path>(found->pw_dir) : std::nullopt};
  }
  return std::nullopt;
}

bool is_own_directory(const path& dir) {
  struct stat status {};
  return ::stat(dir.c_str(), &status) == 0 && S_ISDIR(status.st_mode) &&
         status.st_uid == ::geteuid();
}

// A link in the user's private temporary directory stands in for a missing password entry. Without
// it, a call that lacks HOME would use other locks than the user's other calls.
std::optional<path> noted_home() {
  const path dir = "/var/tmp/dex-lock-" + std::to_string(::geteuid());
  const auto current = home_of_environment();
  const bool has_own_home = current && is_own_directory(*current);
  if (has_own_home) {
    ::mkdir(dir.c_str(), S_IRWXU);
  }
  struct stat status {};
  if (::lstat(dir.c_str(), &status) != 0 || !S_ISDIR(status.st_mode) ||
      status.st_uid != ::geteuid() || (status.st_mode & (S_IRWXG | S_IRWXO)) != 0) {
    return std::nullopt;
  }
  std::error_code error;
  path noted = std::filesystem::read_symlink(dir / "home", error);
  if (!error && is_own_directory(noted)) {
    return noted;
  }
  if (has_own_home) {
    if (!error) {  // Only an outdated link is removed, not one that another call has just created.
      std::filesystem::remove(dir / "home", error);
    }
    std::filesystem::create_symlink(*current, dir / "home", error);
  }
  return std::nullopt;
}

std::optional<path> home_of_user_database() {
  const auto account = look_up_own_account();
  return account ? account->home : noted_home();
}

}  // namespace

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
