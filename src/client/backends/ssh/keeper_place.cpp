#include "client/backends/ssh/keeper_place.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <system_error>
#include <utility>

#include "base/digest.hpp"
#include "base/try.hpp"
#include "client/backends/ssh/shell/store_text.hpp"
#include "net/child_process.hpp"
#include "os/duration_text.hpp"
#include "os/platform/descriptors.hpp"
#include "os/platform/machine.hpp"
#include "os/platform/namespaces.hpp"
#include "os/platform/process_table.hpp"
#include "os/start_child.hpp"

namespace dexlock {
namespace {

namespace fs = std::filesystem;

constexpr std::chrono::seconds kUsualIdle{60};
constexpr std::chrono::seconds kLongestIdle{24 * 3600};
constexpr std::chrono::seconds kSlowestReaper{10};
constexpr std::string_view kKeeperSocketPrefix = "keeper-";

std::optional<KeeperUse> process_keeper_use;

fs::path keeper_socket(const fs::path& directory, const std::string& version) {
  constexpr std::size_t kDigestLength = 12;
  const char* const service = std::getenv("INVOCATION_ID");
  const std::string digest =
      sha256_hex(fmt::format("{} {} {} {} {}", keeper_protocol(), version, namespaces_of(),
                             service == nullptr ? "" : service, ::getpriority(PRIO_PROCESS, 0)));
  return directory / (std::string(kKeeperSocketPrefix) + digest.substr(0, kDigestLength));
}

std::unexpected<Error> keeper_failure(const fs::path& path) {
  return fail(Errc::io, fmt::format("the connection keeper cannot use {}: {}; check that directory",
                                    path.native(), std::generic_category().message(errno)));
}

// Calls bind() or connect() on a new socket, and returns that. A path that is too long for an
// address is reached through its open directory.
template <class Call>
UniqueFd socket_at(const fs::path& path, Call call) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const bool fits = path.native().size() < sizeof(address.sun_path);
  const UniqueFd directory = fits ? UniqueFd() : open_directory_handle(path.parent_path());
  const fs::path name = fits ? path : descriptor_path(directory.get()) / path.filename();
  name.native().copy(address.sun_path, sizeof(address.sun_path) - 1);
  UniqueFd socket = open_local_socket(SOCK_STREAM, Blocking::no);
  if (call(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof(address)) != 0) {
    socket.reset();
  }
  return socket;
}

// The lock covers the moment between bind() and listen(), when a socket looks like a dead one.
Result<UniqueFd> claim_keeper_socket(const fs::path& path, int lock_flags) {
  const fs::path lock_file = path.parent_path() / "keepers.lock";
  const UniqueFd lock(::open(lock_file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
  if (lock.get() < 0 || ::flock(lock.get(), lock_flags) != 0) {
    return errno == EWOULDBLOCK ? fail(Errc::store_busy, "") : keeper_failure(lock_file);
  }
  std::error_code error;
  for (fs::directory_iterator entry(path.parent_path(), error), end; !error && entry != end;
       entry.increment(error)) {
    if (entry->path().filename().native().starts_with(kKeeperSocketPrefix) &&
        socket_at(entry->path(), ::connect).get() < 0 && errno == ECONNREFUSED) {
      ::unlink(entry->path().c_str());  // Its keeper was killed.
    }
  }
  Result<UniqueFd> listener = socket_at(path, ::bind);
  if (listener->get() < 0 && errno == EADDRINUSE) {
    listener =
        fail(Errc::held_by_other, "another connection keeper is already running for this user");
  } else if (listener->get() < 0 || ::chmod(path.c_str(), 0600) != 0 ||
             ::listen(listener->get(), SOMAXCONN) != 0) {
    listener = keeper_failure(path);
  }
  ::flock(lock.get(), LOCK_UN);  // A forked child may still have the descriptor.
  return listener;
}

// The first process of a container is often not an init, which the zombie of an earlier keeper
// shows. Some inits are only slow, so a file records when the zombie was first seen.
bool leaves_zombies(const fs::path& directory) {
  const fs::path seen = directory / ("zombie." + namespace_name("pid"));
  std::error_code ignored;
  const std::string recorded = fs::read_symlink(seen, ignored);
  std::string zombie;
  for (const pid_t pid : children_of(1).value_or(std::vector<pid_t>())) {
    if (const auto process = read_process_stat(pid);
        process && process->command == "dex-lock" && process->state == 'Z') {
      zombie = fmt::format("{}.{}", pid, process->start);
      if (struct stat status{}; zombie == recorded && ::lstat(seen.c_str(), &status) == 0) {
        return std::time(nullptr) - status.st_mtime >= kSlowestReaper.count();
      }
    }
  }
  if (!zombie.empty()) {
    fs::remove(seen, ignored);
    fs::create_symlink(zombie, seen, ignored);
  }
  return false;
}

// The keeper inherits the socket, so other commands can connect before it has been loaded.
Result<void> start_keeper(const fs::path& path, const std::string& program) {
  if (program.empty() || leaves_zombies(path.parent_path())) {
    return fail(Errc::io, "");
  }
  TRY_ASSIGN(const UniqueFd listener, claim_keeper_socket(path, LOCK_EX | LOCK_NB));
  const std::array<std::string, 4> words{program, "keeper", "--listening", path};
  const auto child = start_child({.words = words,
                                  .descriptors = {listener.get(), kNothing, kNothing},
                                  .apart = true,
                                  .ready = {}});
  if (!child) {
    return fail(Errc::io, "");
  }
  reap_later(*child);
  return {};
}

bool is_same_user(const std::optional<SocketPeer>& peer) {
  return peer && peer->user == ::geteuid();
}

}  // namespace

std::optional<std::chrono::seconds> keeper_idle_time() {
  const char* set = std::getenv("DEXLOCK_KEEPER_IDLE");
  if (set == nullptr) {
    return kUsualIdle;
  }
  const auto idle = parse_duration(set, {.max = kLongestIdle}, "");
  const auto whole = std::chrono::floor<std::chrono::seconds>(idle.value_or(kLongestIdle));
  return idle == whole ? std::optional(whole) : std::nullopt;
}

void share_ssh_sessions(std::optional<KeeperUse> use) { process_keeper_use = std::move(use); }

const std::optional<KeeperUse>& keeper_of_process() { return process_keeper_use; }

std::string keeper_protocol() {
  return fmt::format("2.{}", std::hash<std::string_view>()(store_program()));
}

Result<UniqueFd> call_keeper(const fs::path& directory, const KeeperUse& use) {
  const fs::path path = keeper_socket(directory, use.version);
  UniqueFd socket = socket_at(path, ::connect);
  if (socket.get() < 0) {
    if (const auto started = start_keeper(path, use.program);
        !started && started.error().code != Errc::held_by_other) {
      return std::unexpected(started.error());
    }
    socket = socket_at(path, ::connect);
  }
  if (socket.get() < 0 || !is_same_user(socket_peer(socket.get()))) {
    return keeper_failure(path);
  }
  return socket;
}

Result<fs::path> listen_as_keeper(const fs::path& directory, const std::string& version,
                                  UniqueFd& listener) {
  fs::path path = keeper_socket(directory, version);
  TRY_ASSIGN(listener, claim_keeper_socket(path, LOCK_EX));
  return path;
}

bool may_use_keeper(int socket) {
  const auto peer = socket_peer(socket);
  return is_same_user(peer) && namespaces_of(peer->process) == namespaces_of();
}

}  // namespace dexlock
