// The flags are set after a descriptor has been opened, so a program that another thread starts at
// that moment can inherit it.
#include "os/platform/descriptors.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "os/platform/namespaces.hpp"

namespace dexlock {
namespace {

UniqueFd with_flags(int fd, Blocking blocking) {
  if (fd >= 0) {
    ::fcntl(fd, F_SETFD, FD_CLOEXEC);
    ::fcntl(fd, F_SETFL, blocking == Blocking::no ? O_NONBLOCK : 0);
#ifdef SO_NOSIGPIPE  // Asio relies on this option on macOS.
    const int on = 1;
    ::setsockopt(fd, SOL_SOCKET, SO_NOSIGPIPE, &on, sizeof on);
#endif
  }
  return UniqueFd(fd);
}

FdPair with_flags(const std::array<int, 2>& ends, Blocking blocking) {
  return {with_flags(ends[0], blocking), with_flags(ends[1], blocking)};
}

}  // namespace

std::optional<FdPair> open_pipe() {
  std::array<int, 2> ends{};
  return ::pipe(ends.data()) == 0 ? std::optional(with_flags(ends, Blocking::yes)) : std::nullopt;
}

std::optional<FdPair> open_socket_pair(int type, Blocking blocking) {
  std::array<int, 2> ends{};
  const bool is_open = ::socketpair(AF_UNIX, type, 0, ends.data()) == 0;
  return is_open ? std::optional(with_flags(ends, blocking)) : std::nullopt;
}

UniqueFd open_local_socket(int type, Blocking blocking) {
  return with_flags(::socket(AF_UNIX, type, 0), blocking);
}

UniqueFd accept_connection(int listener, Blocking blocking) {
  return with_flags(::accept(listener, nullptr, nullptr), blocking);
}

std::optional<SocketPeer> socket_peer([[maybe_unused]] int socket) {
#if defined(__linux__)
  ucred peer{};
  if (socklen_t size = sizeof(peer);
      ::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0) {
    return SocketPeer{peer.uid, peer.pid};
  }
#elif defined(__APPLE__) || defined(__FreeBSD__) || defined(__NetBSD__) || defined(__OpenBSD__)
  SocketPeer peer;
  if (gid_t group{}; ::getpeereid(socket, &peer.user, &group) == 0) {
    return peer;
  }
#endif
  return std::nullopt;
}

std::string namespaces_of(std::optional<pid_t> /*process*/) { return {}; }

UniqueFd open_directory_handle(const std::filesystem::path& directory) {
  return UniqueFd(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
}

std::string descriptor_path(int fd) { return "/dev/fd/" + std::to_string(fd); }

}  // namespace dexlock
