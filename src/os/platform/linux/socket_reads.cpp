#include "os/platform/socket_reads.hpp"

#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "os/platform/descriptors.hpp"

namespace dexlock {
namespace {

// Linux's recvmmsg() reports a pending error before it returns any data. An emulator may not do
// that, and a seccomp filter may refuse the call. Closing a socket with unread data causes such an
// error.
bool recvmmsg_reports_resets() {
  auto ends = open_socket_pair(SOCK_STREAM, Blocking::no);
  if (!ends) {
    return false;
  }
  auto& [ours, theirs] = *ends;
  char byte = 0;
  if (::send(ours.get(), &byte, 1, 0) != 1 || ::send(theirs.get(), &byte, 1, 0) != 1) {
    return false;
  }
  theirs.reset();
  iovec part{&byte, 1};
  mmsghdr read{};
  read.msg_hdr.msg_iov = &part;
  read.msg_hdr.msg_iovlen = 1;
  return ::recvmmsg(ours.get(), &read, 1, MSG_DONTWAIT, nullptr) < 0 && errno == ECONNRESET;
}

}  // namespace

// A short read does not show that a socket is drained, because the end of the stream or a reset may
// have arrived together with the data. One recvmmsg() therefore makes two reads, each into one half
// of the buffer. It first reports any pending error, and otherwise stops at a read that would wait.
SocketRead read_socket(int socket, std::span<char> buffer) {
  static const bool can_detect_drained = recvmmsg_reports_resets();
  if (!can_detect_drained) {
    const ssize_t got = ::recv(socket, buffer.data(), buffer.size(), MSG_DONTWAIT);
    return got < 0 ? SocketRead{.error = errno} : SocketRead{.size = static_cast<std::size_t>(got)};
  }
  const std::size_t half = buffer.size() / 2;
  std::array<iovec, 2> parts{{{buffer.data(), half}, {&buffer[half], buffer.size() - half}}};
  std::array<mmsghdr, 2> reads{};
  for (std::size_t i = 0; i < reads.size(); ++i) {
    reads[i].msg_hdr.msg_iov = &parts[i];
    reads[i].msg_hdr.msg_iovlen = 1;
  }
  const int made = ::recvmmsg(socket, reads.data(), reads.size(), MSG_DONTWAIT, nullptr);
  if (made == 1) {
    return {.size = reads[0].msg_len, .is_drained = reads[0].msg_len > 0};
  }
  if (made == 2) {
    std::memmove(&buffer[reads[0].msg_len], &buffer[half], reads[1].msg_len);
    return {.size = std::size_t{reads[0].msg_len} + reads[1].msg_len};
  }
  const int error = errno;
  if (error == EAGAIN) {
    return {.error = error};
  }
  // Data that arrived before the error is still there. The stream then simply ends after that data.
  const ssize_t got = ::recv(socket, buffer.data(), buffer.size(), MSG_DONTWAIT);
  return got > 0 ? SocketRead{.size = static_cast<std::size_t>(got)}
                 : SocketRead{.error = got == 0 ? error : errno};
}

}  // namespace dexlock
