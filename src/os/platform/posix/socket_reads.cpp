#include "os/platform/socket_reads.hpp"

#include <sys/socket.h>

#include <cerrno>

namespace dexlock {

SocketRead read_socket(int socket, std::span<char> buffer) {
  const ssize_t got = ::recv(socket, buffer.data(), buffer.size(), MSG_DONTWAIT);
  return got < 0 ? SocketRead{.error = errno} : SocketRead{.size = static_cast<std::size_t>(got)};
}

}  // namespace dexlock
