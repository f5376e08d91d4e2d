#include "os/platform/descriptors.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <array>

#include "os/platform/namespaces.hpp"

namespace dexlock {
namespace {

int socket_flags(Blocking blocking) {
  return SOCK_CLOEXEC | (blocking == Blocking::no ? SOCK_NONBLOCK : 0);
}

}  // namespace

std::optional<FdPair> open_pipe() {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) {
    return std::nullopt;
  }
  return FdPair(ends[0], ends[1]);
}

std::optional<FdPair> open_socket_pair(int type, Blocking blocking) {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, type | socket_flags(blocking), 0, ends.data()) != 0) {
    return std::nullopt;
  }
  return FdPair(ends[0], ends[1]);
}

UniqueFd open_local_socket(int type, Blocking blocking) {
  return UniqueFd(::socket(AF_UNIX, type | socket_flags(blocking), 0));
}

UniqueFd accept_connection(int listener, Blocking blocking) {
  return UniqueFd(::accept4(listener, nullptr, nullptr, socket_flags(blocking)));
}

std::optional<SocketPeer> socket_peer(int socket) {
  ucred peer{};
  socklen_t size = sizeof(peer);
  const bool is_known = ::getsockopt(socket, SOL_SOCKET, SO_PEERCRED, &peer, &size) == 0;
  return is_known ? std::optional(SocketPeer{peer.uid, peer.pid}) : std::nullopt;
}

std::string namespaces_of(std::optional<pid_t> process) {
  const std::string directory = "/proc/" + (process ? std::to_string(*process) : "self") + "/ns/";
  std::string names;
  for (const char* const kind : {"mnt", "net", "pid", "user"}) {
    std::error_code ignored;
    names += std::filesystem::read_symlink(directory + kind, ignored);
  }
  return names;
}

UniqueFd open_directory_handle(const std::filesystem::path& directory) {
  return UniqueFd(::open(directory.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
}

std::string descriptor_path(int fd) { return "/proc/self/fd/" + std::to_string(fd); }

}  // namespace dexlock
