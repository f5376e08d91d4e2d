#include "client/host/local_paths.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <system_error>

#include "base/quoted_text.hpp"
#include "base/try.hpp"
#include "client/host/home_directory.hpp"
#include "os/platform/machine.hpp"

namespace dexlock {
namespace {

using std::filesystem::path;

constexpr mode_t kPrivate = 0700;
constexpr mode_t kOthersMayWrite = 0022;
constexpr mode_t kOthersMayAnything = 0077;

// Why a directory cannot be used, and whether another place may be used instead.
struct Unfit {
  std::string why;
  bool may_go_on = false;
};
using Fitness = std::expected<void, Unfit>;

std::unexpected<Unfit> unfit(std::string why, bool may_go_on = false) {
  return std::unexpected(Unfit{std::move(why), may_go_on});
}

std::string errno_text(int error) { return std::generic_category().message(error); }

// Errors that say the directory is not there and this user can never make it.
bool is_lasting(int error) {
  return error == EACCES || error == EPERM || error == EROFS || error == ENOENT ||
         error == ENOTDIR || error == ELOOP || error == ENAMETOOLONG;
}

path nearest_existing(path dir) {
  struct stat status {};
  while (dir.has_relative_path() && ::stat(dir.c_str(), &status) != 0) {
    dir = dir.parent_path();
  }
  return dir;
}

Fitness make_directory(const path& dir) {
  if (::mkdir(dir.c_str(), kPrivate) == 0) {
    // The umask may have taken rights from ourselves.
    return ::chmod(dir.c_str(), kPrivate) == 0 ? Fitness() : unfit(errno_text(errno));
  }
  // The answer to a directory on a read-only or foreign file system may hide that it exists.
  const int error = errno;
  struct stat status {};
  if (error == EEXIST || ::stat(dir.c_str(), &status) == 0) {
    return {};
  }
  return unfit(fmt::format("cannot create {}: {}", quoted_text(dir.native()), errno_text(error)),
               is_lasting(error));
}

Fitness make_directories(const path& dir) {
  path so_far;
  for (const path& part : dir) {
    so_far /= part;
    if (!part.empty() && so_far != so_far.root_path()) {
      TRY(make_directory(so_far));
    }
  }
  return {};
}

// `dir` exists. A link to it is followed: where the user's own folders lie is the user's affair.
Fitness check_own(const path& dir, uid_t uid, mode_t forbidden) {
  const std::string shown = quoted_text(dir.native());
  struct stat status {};
  if (::stat(dir.c_str(), &status) != 0) {
    return unfit(fmt::format("cannot use {}: {}", shown, errno_text(errno)));
  }
  if (!S_ISDIR(status.st_mode)) {
    return unfit(fmt::format("{} is not a directory; remove it", shown));
  }
  if (status.st_uid != uid) {
    return unfit(fmt::format(
        "{} belongs to user {}, not to this user ({}); remove it or change its owner with chown",
        shown, status.st_uid, uid));
  }
  if ((status.st_mode & forbidden) != 0) {
    return unfit(fmt::format("other users have access to {}; run chmod 700 on it", shown));
  }
  if (::faccessat(AT_FDCWD, dir.c_str(), R_OK | W_OK | X_OK, AT_EACCESS) != 0) {
    const int error = errno;
    return unfit(fmt::format("cannot write to {}: {}; make it writable{}", shown, errno_text(error),
                             error == EROFS ? " (ReadWritePaths= in a systemd unit)" : ""));
  }
  return {};
}

Fitness prepare(const path& dir, const LocalPlaces& places) {
  const path existing = nearest_existing(dir);
  if (places.is_on_network(existing)) {
    return unfit(fmt::format("{} is on a network file system, where file locking is unsafe",
                             quoted_text(existing.native())),
                 /*may_go_on=*/true);
  }
  TRY(make_directories(dir));
  if (places.is_on_network(dir)) {
    return unfit(fmt::format("{} is on a network file system", dir.native()), /*may_go_on=*/true);
  }
  return check_own(dir, places.uid, kOthersMayWrite);
}

// In a directory that everybody may write to: a link or a foreign directory may be a trap.
Fitness check_private(const path& dir, uid_t uid) {
  struct stat status {};
  if (::lstat(dir.c_str(), &status) != 0 || S_ISLNK(status.st_mode)) {
    return unfit(
        fmt::format("{} is a symbolic link, which another user may have planted; remove it",
                    quoted_text(dir.native())));
  }
  return check_own(dir, uid, kOthersMayAnything);
}

path temporary_dir(const LocalPlaces& places) {
  return places.temporary_root / fmt::format("dex-lock-{}", places.uid);
}

Fitness prepare_temporary(const LocalPlaces& places) {
  if (places.is_on_network(places.temporary_root)) {
    return unfit(fmt::format("{} is on a network file system too",
                             quoted_text(places.temporary_root.native())));
  }
  const path own = temporary_dir(places);
  for (const path& dir : {own, own / places.machine}) {
    struct stat status {};
    if (::lstat(dir.c_str(), &status) != 0) {
      TRY(make_directory(dir));
    }
    TRY(check_private(dir, places.uid));
  }
  return {};
}

bool is_temporary_in_use(const LocalPlaces& places) {
  struct stat status {};
  const path dir = temporary_dir(places) / places.machine;
  return ::lstat(dir.c_str(), &status) == 0 && check_private(temporary_dir(places), places.uid) &&
         check_private(dir, places.uid);
}

// A machine without an id of its own is named after its host, and a host's name may be anything.
std::string file_name_of(std::string machine) {
  std::ranges::replace(machine, '/', '_');
  return machine;
}

constexpr std::string_view kRemedy =
    "or set DEXLOCK_STATE to a local directory that this user owns";

Result<LocalPaths> paths_below(const path& base) {
  LocalPaths paths{.state_dir = base / "state", .store_dir = base / "store"};
  if (auto made = make_directory(paths.state_dir); !made) {
    return fail(Errc::io, fmt::format("{}; fix the problem {}", made.error().why, kRemedy));
  }
  return paths;
}

Result<LocalPaths> explicit_paths(const LocalPlaces& places) {
  const path& dir = *places.explicit_dir;
  const char* const name = places.of_client ? "the Client's state directory" : "DEXLOCK_STATE";
  // A relative one would be another store in every working directory.
  if (!dir.is_absolute()) {
    return fail(Errc::bad_config, fmt::format("{} {} is not an absolute path; correct or unset it",
                                              name, quoted_text(dir.native())));
  }
  std::error_code error;
  if (std::filesystem::exists(dir, error) && !std::filesystem::is_directory(dir, error)) {
    return fail(Errc::bad_config, fmt::format("{} {} is not a directory; correct or unset it", name,
                                              quoted_text(dir.native())));
  }
  if (const auto ready = prepare(dir, places); !ready) {
    return fail(Errc::bad_config,
                fmt::format("{}: {}; fix the problem or {}", name, ready.error().why,
                            places.of_client ? "choose another directory" : "unset the variable"));
  }
  return paths_below(dir);
}

// Returns the directory that the user's other jobs use, if a unit has made it read-only.
std::optional<path> read_only_base(const LocalPlaces& places) {
  if (!places.is_service) {
    return std::nullopt;
  }
  for (const auto& dir : {std::optional(temporary_dir(places)), places.usual_dir}) {
    struct stat status {};
    if (dir && ::lstat((*dir / places.machine).c_str(), &status) == 0 &&
        status.st_uid == places.uid) {
      const bool is_read_only =
          ::faccessat(AT_FDCWD, (*dir / places.machine).c_str(), W_OK, AT_EACCESS) != 0 &&
          errno == EROFS;
      return is_read_only && !places.is_on_network(*dir) ? dir : std::nullopt;
    }
  }
  return std::nullopt;
}

// These may be emptied at any boot, so they hold only saved state, and never a store.
std::optional<path> volatile_base(LocalPlaces places) {
  if (!places.memory_root || places.needs_store) {
    return std::nullopt;
  }
  for (const path& root : {*places.memory_root, path("/tmp")}) {
    places.temporary_root = root;
    if (prepare_temporary(places)) {
      return temporary_dir(places) / places.machine;
    }
  }
  return std::nullopt;
}

// The directory has a name of its own, so that the user's other jobs do not move there.
Result<LocalPaths> sandbox_paths(LocalPlaces places, const path& read_only) {
  if (places.needs_store) {
    return fail(Errc::io,
                fmt::format("cannot use the local locks, because this service can only read {0} | "
                            "add ReadWritePaths={0} to the unit, or configure lock servers",
                            read_only.native()));
  }
  places.machine += ".sandbox";
  if (const auto base = prepare_temporary(places) ? temporary_dir(places) / places.machine
                                                  : volatile_base(places)) {
    TRY_ASSIGN(auto paths, paths_below(*base));
    paths.read_only_dir = read_only;
    return paths;
  }
  return fail(Errc::io, fmt::format("this service can only read its state directory; add "
                                    "ReadWritePaths={} to the unit",
                                    read_only.native()));
}

// This creates nothing, so that the user is not tied to /var/tmp once the usual directory exists.
Result<void> require_temporary_store(const LocalPlaces& places, std::string why) {
  const path base = temporary_dir(places) / places.machine;
  if (struct stat status{}; ::lstat((base / "store").c_str(), &status) == 0) {
    return {};
  }
  if (is_temporary_in_use(places)) {
    why =
        fmt::format("this user's saved state is in {}, of which a service may have a private copy",
                    base.native());
  }
  return fail(
      Errc::bad_config,
      fmt::format("cannot store local locks: {} | set {} to a local directory that this "
                  "user owns, and use the same one in all jobs that share the locks",
                  why, places.of_client ? "the Client's state_dir (stateDir)" : "DEXLOCK_STATE"));
}

}  // namespace

Result<LocalPaths> local_paths_in(const LocalPlaces& places) {
  if (places.explicit_dir) {
    return explicit_paths(places);
  }
  if (const auto read_only = read_only_base(places)) {
    return sandbox_paths(places, *read_only);
  }
  std::string why = "this user has no home directory";
  if (places.usual_dir && !is_temporary_in_use(places)) {
    const path base = *places.usual_dir / places.machine;
    const auto ready = prepare(base, places);
    if (ready) {
      return paths_below(base);
    }
    if (!ready.error().may_go_on) {
      return fail(Errc::io, fmt::format("{} {}", ready.error().why, kRemedy));
    }
    why = ready.error().why;
  }
  if (places.needs_store) {
    TRY(require_temporary_store(places, why));
  }
  if (const auto ready = prepare_temporary(places); !ready) {
    const bool is_sandboxed =
        places.is_service && ::access(places.temporary_root.c_str(), W_OK) != 0 && errno == EROFS;
    if (const auto base =
            ready.error().may_go_on || is_sandboxed ? volatile_base(places) : std::nullopt) {
      return paths_below(*base);
    }
    return fail(
        Errc::io,
        fmt::format("cannot find a directory for local state: {}, and {}; fix the problem {}", why,
                    ready.error().why, kRemedy));
  }
  return paths_below(temporary_dir(places) / places.machine);
}

LocalPlaces standard_local_places() {
  LocalPlaces places{.temporary_root = "/var/tmp",
                     .uid = ::geteuid(),
                     .machine = file_name_of(machine_id()),
                     .is_on_network = on_network_file_system,
                     .memory_root = "/dev/shm",
                     .is_service = std::getenv("INVOCATION_ID") != nullptr};
  if (const char* dir = std::getenv("DEXLOCK_STATE"); dir != nullptr) {
    places.explicit_dir = dir;
  }
  // XDG_STATE_HOME is left aside on purpose: a login has it and a cron job has not, and each would
  // lock in a store of its own.
  if (places.uid == 0) {
    places.usual_dir = "/var/lib/dex-lock";
  } else if (const auto home = own_home_directory()) {
    places.usual_dir = *home / ".local" / "state" / "dex-lock";
  }
  return places;
}

Result<LocalPaths> local_paths() { return local_paths_in(standard_local_places()); }

}  // namespace dexlock
