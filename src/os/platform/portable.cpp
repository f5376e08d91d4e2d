// The functions of this folder that are the same on every system.
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <limits>

#include "os/platform/abilities.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/descriptors.hpp"
#include "os/platform/events.hpp"
#include "os/platform/files.hpp"
#include "os/platform/process_table.hpp"
#include "os/platform/processes.hpp"

#ifndef __linux__
extern "C" char** environ;
#endif

namespace dexlock {

std::vector<std::string> limits_of_stopping() {
  std::vector<std::string> limits;
  if (!abilities().adopts_orphans) {
    limits.emplace_back(
        "this system cannot track a daemon that leaves the command's process group, so such a "
        "daemon may keep running after the lock is lost");
  }
  if (!abilities().kills_with_parent) {
    limits.emplace_back(
        "on this system, the command keeps running without its lock if all processes of dex-lock "
        "run are killed at once");
  }
  return limits;
}

void poll_in_steps(std::span<pollfd> watched, std::chrono::nanoseconds at) {
  using std::chrono::milliseconds;
  constexpr milliseconds kStep{20};
  int ready = 0;
  do {
    const auto left = std::chrono::ceil<milliseconds>(at - boot_time());
    ready = ::poll(watched.data(), static_cast<nfds_t>(watched.size()),
                   static_cast<int>(std::clamp(left, milliseconds(0), kStep).count()));
  } while (ready == 0 && boot_time() < at);
}

void end_when_peer_vanishes(int socket) {
  constexpr int kIdleSeconds = 30;
  constexpr int kProbeSeconds = 10;
  constexpr int kProbes = 3;
  const auto set = [socket](int level, int option, int value) {
    ::setsockopt(socket, level, option, &value, sizeof value);
  };
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
#ifdef TCP_KEEPIDLE
  set(IPPROTO_TCP, TCP_KEEPIDLE, kIdleSeconds);
#else
  set(IPPROTO_TCP, TCP_KEEPALIVE, kIdleSeconds);  // This is the name on macOS.
#endif
  set(IPPROTO_TCP, TCP_KEEPINTVL, kProbeSeconds);
  set(IPPROTO_TCP, TCP_KEEPCNT, kProbes);
#ifdef TCP_USER_TIMEOUT
  set(IPPROTO_TCP, TCP_USER_TIMEOUT, 1'000 * (kIdleSeconds + kProbes * kProbeSeconds));
#endif
}

UniqueFd open_small(const std::filesystem::path& path) {
  return UniqueFd(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK));
}

std::expected<std::string, int> read_small(const std::filesystem::path& path,
                                           std::size_t bytes_max) {
  const UniqueFd fd = open_small(path);
  if (fd.get() < 0) {
    return std::unexpected(errno);
  }
  return read_small(fd.get(), bytes_max);
}

// Most files are far below the limit, so the buffer grows as needed.
std::expected<std::string, int> read_small(int fd, std::size_t bytes_max) {
  constexpr std::size_t kFirstBytes = 4096;
  std::string text(std::min(bytes_max, kFirstBytes), '\0');
  std::size_t length = 0;
  while (length < bytes_max) {
    if (length == text.size()) {
      text.resize(std::min(bytes_max, 4 * text.size()));
    }
    const ssize_t got =
        ::pread(fd, text.data() + length, text.size() - length, static_cast<off_t>(length));
    if (got < 0 && errno != EINTR) {
      return std::unexpected(errno);
    }
    if (got == 0) {
      break;
    }
    length += got > 0 ? static_cast<std::size_t>(got) : 0;
  }
  text.resize(length);
  return text;
}

std::expected<std::string, int> read_whole(const std::filesystem::path& path) {
  return read_small(path, std::numeric_limits<std::size_t>::max());
}

bool was_started_with(pid_t pid, const std::string& setting) {
  return ('\0' + read_environment(pid)).contains('\0' + setting + '\0');
}

int exec_failure_status(int error) {
  constexpr int kNotFound = 127;
  constexpr int kNotExecutable = 126;
  return error == ENOENT ? kNotFound : kNotExecutable;
}

char** own_environment() { return environ; }

}  // namespace dexlock
