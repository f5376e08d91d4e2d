#include "failover/guard_socket.hpp"

#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <string>

namespace dexlock {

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
