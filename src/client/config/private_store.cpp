#include "client/config/private_store.hpp"

#include <fmt/format.h>
#include <sys/stat.h>

#include <cstdlib>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <utility>

#include "client/host/local_paths.hpp"
#include "os/platform/mounts.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kSharedStateRemedy =
    "to share the locks, set DEXLOCK_STATE to the same directory in this service and in the user's "
    "other jobs, and add it to the unit's ReadWritePaths=; the user must own the directory, and it "
    "must be outside /tmp, /var/tmp and /home | a unit with DynamicUser= needs lock servers "
    "instead";
constexpr std::string_view kRootStateRemedy =
    "to share root's locks, add StateDirectory=dex-lock to the unit";
constexpr std::string_view kKeepPrivateAdvice =
    " | if only the processes of this service use the locks, set DEXLOCK_LOCAL=1";

bool is_in_tmp_directory(std::string_view dir) {
  return dir.starts_with("/tmp/") || dir.starts_with("/var/tmp/");
}

// A directory that the user has chosen may be a mount of its own on purpose.
std::optional<std::string> private_mount_of_chosen(const std::string& dir) {
  return is_in_tmp_directory(dir) ? private_mount_of(dir, PrivateMounts::private_tmp)
                                  : std::nullopt;
}

PrivateStore private_store_in(const std::string& mount, std::string remedy) {
  return {fmt::format("the locks are stored in {}, of which this service has a private copy "
                      "(PrivateTmp=, DynamicUser= or TemporaryFileSystem=), so jobs outside the "
                      "service can hold the same locks at the same time",
                      mount),
          std::move(remedy)};
}

// Once a user's locks are in /var/tmp, they stay there even if the usual directory is available. A
// service with a private /var/tmp cannot see that, so the other jobs leave a link for it.
std::filesystem::path relocation_link(const LocalPlaces& local) {
  return *local.usual_dir / (local.machine + ".elsewhere");
}

// A service that cannot write the usual directory leaves its link in /dev/shm, which units share.
std::filesystem::path memory_relocation_link(const LocalPlaces& local) {
  return local.memory_root.value_or(local.temporary_root) /
         fmt::format("dex-lock-{}.{}.elsewhere", local.uid, local.machine);
}

bool is_own_relocation_link(const std::filesystem::path& link, const LocalPlaces& local) {
  struct stat status {};
  return ::lstat(link.c_str(), &status) == 0 && S_ISLNK(status.st_mode) &&
         status.st_uid == local.uid;
}

std::optional<PrivateStore> note_relocation(const LocalPlaces& local,
                                            const std::filesystem::path& base) {
  std::error_code error;
  if (!local.usual_dir || std::filesystem::is_symlink(relocation_link(local), error)) {
    return std::nullopt;
  }
  std::filesystem::path dir;
  for (const auto& part : *local.usual_dir) {
    dir /= part;
    ::mkdir(dir.c_str(), S_IRWXU);
  }
  std::filesystem::create_directory_symlink(base, relocation_link(local), error);
  if (!error || !local.is_service) {
    return std::nullopt;
  }
  std::filesystem::create_directory_symlink(base, memory_relocation_link(local), error);
  // A reboot removes that link, so the other service may already have started without a warning.
  const auto usual = *local.usual_dir / local.machine;
  if (!std::filesystem::exists(usual / "store", error)) {
    return std::nullopt;
  }
  return PrivateStore{
      fmt::format(
          "this service stores its locks in /var/tmp, but this user also has locks in {}, so a "
          "service with PrivateTmp= can hold the same locks at the same time",
          usual.native()),
      std::string(kSharedStateRemedy)};
}

std::optional<PrivateStore> check_relocation(const LocalPlaces& local) {
  std::error_code error;
  if (!local.usual_dir || !(std::filesystem::is_symlink(relocation_link(local), error) ||
                            is_own_relocation_link(memory_relocation_link(local), local))) {
    return std::nullopt;
  }
  if (!private_mount_of(local.temporary_root, PrivateMounts::any)) {
    std::filesystem::remove(relocation_link(local), error);  // The locks there have been removed.
    std::filesystem::remove(memory_relocation_link(local), error);
    return std::nullopt;
  }
  return PrivateStore{
      "this user's other jobs store their locks in /var/tmp, of which this service has a private "
      "copy (PrivateTmp= or TemporaryFileSystem=), so they can hold the same locks at the same "
      "time",
      std::string(kSharedStateRemedy)};
}

std::optional<PrivateStore> check_local_locks(const ConfigPlaces& places,
                                              const std::filesystem::path& store) {
  const LocalPlaces local = standard_local_places();
  if (places.state_dir || local.explicit_dir) {
    const auto mount = private_mount_of_chosen(store);
    return mount ? std::optional(private_store_in(*mount, std::string(kSharedStateRemedy)))
                 : std::nullopt;
  }
  const bool is_temporary = store.parent_path().parent_path().parent_path() == local.temporary_root;
  // systemd sets this variable in every unit, and other processes need not read the mounts.
  if (is_temporary || std::getenv("INVOCATION_ID") != nullptr) {
    if (const auto mount =
            private_mount_of(store, is_temporary ? PrivateMounts::any : PrivateMounts::memory)) {
      std::error_code error;
      const bool can_use_usual =
          local.uid == 0 && !std::filesystem::is_symlink(relocation_link(local), error);
      return private_store_in(*mount,
                              std::string(can_use_usual ? kRootStateRemedy : kSharedStateRemedy));
    }
  }
  if (!is_temporary) {
    return check_relocation(local);
  }
  return note_relocation(local, store.parent_path());
}

}  // namespace

std::optional<PrivateStore> find_private_store(const ConfigPlaces& places, const Config& config) {
  // After reconfigure has moved the local store, the default leads to other servers.
  if (config.embedded_default && config.servers.size() == 1 &&
      config.servers.front().capabilities.is_local) {
    auto found = check_local_locks(places, config.servers.front().path);
    if (found) {
      found->remedy += kKeepPrivateAdvice;
    } else if (places.hidden_home && std::getenv("DEXLOCK_STATE") == nullptr) {
      found = PrivateStore{places.hidden_home->problem(), HiddenHome::remedy()};
    }
    return places.local ? std::nullopt : found;
  }
  for (const ServerEntry& entry : config.servers) {
    if (const auto mount =
            entry.capabilities.is_local ? private_mount_of_chosen(entry.path) : std::nullopt) {
      return private_store_in(*mount, "move " + entry.shown +
                                          " out of /tmp and /var/tmp, and add its new directory to "
                                          "the unit's ReadWritePaths=");
    }
  }
  return std::nullopt;
}

}  // namespace dexlock
