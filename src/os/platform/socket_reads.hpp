// Reads from a connected stream socket without waiting.
//
// Threads: any.
#pragma once

#include <cstddef>
#include <span>

namespace dexlock {

struct SocketRead {
  std::size_t size = 0;  // If there is no error, zero means the end of the stream.
  int error = 0;
  // A further read would have failed with EAGAIN. Any data, end or error that follows these bytes
  // therefore causes a new event, even in an edge-triggered poll.
  bool is_drained = false;
};

// The buffer must have at least two bytes. Only Linux ever sets `is_drained`.
[[nodiscard]] SocketRead read_socket(int socket, std::span<char> buffer);

}  // namespace dexlock
