#include "failover/guard_socket.hpp"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <string>

#include "os/platform/descriptors.hpp"

namespace dexlock {
namespace {

// By way of the directory's descriptor: a socket's path has at most 107 bytes.
sockaddr_un address_in(const UniqueFd& directory, const char* name) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const std::string path = descriptor_path(directory.get()) + '/' + name;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  return address;
}

const sockaddr* plain(const sockaddr_un& address) {
  return reinterpret_cast<const sockaddr*>(&address);  // NOLINT: the interface of sockets
}

}  // namespace

UniqueFd connect_to(const UniqueFd& directory, const char* name) {
  UniqueFd socket = open_local_socket(SOCK_SEQPACKET, Blocking::no);
  const sockaddr_un address = address_in(directory, name);
  if (::connect(socket.get(), plain(address), sizeof address) != 0) {
    const int why = errno;
    socket.reset();
    errno = why;
  }
  return socket;
}

UniqueFd listen_in(const UniqueFd& directory, const char* name) {
  UniqueFd socket = open_local_socket(SOCK_SEQPACKET, Blocking::no);
  const sockaddr_un address = address_in(directory, name);
  ::unlinkat(directory.get(), name, 0);
  if (::bind(socket.get(), plain(address), sizeof address) != 0 || ::listen(socket.get(), 8) != 0) {
    socket.reset();
  }
  return socket;
}

bool send_words(int socket, const Words& words) {
  const std::string text = text_of(words);
  return ::send(socket, text.data(), text.size(), MSG_NOSIGNAL | MSG_DONTWAIT) ==
         static_cast<ssize_t>(text.size());
}

Heard receive_words(int socket, Words& words) {
  const auto take = [&](void* to, std::size_t size, int flags) {
    ssize_t got = 0;
    do {
      got = ::recv(socket, to, size, MSG_DONTWAIT | flags);
    } while (got < 0 && errno == EINTR);
    return got;
  };
  const ssize_t size = take(nullptr, 0, MSG_PEEK | MSG_TRUNC);
  std::string text(static_cast<std::size_t>(std::max<ssize_t>(size, 0)), '\0');
  const ssize_t got = size > 0 ? take(text.data(), text.size(), 0) : size;
  if (got < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) {
    return Heard::nothing;
  }
  if (got <= 0 || text[static_cast<std::size_t>(got) - 1] != '\0') {
    return Heard::closed;
  }
  words = words_in(text);
  return Heard::message;
}

}  // namespace dexlock
