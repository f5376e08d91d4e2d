// One io_uring of the kernel, for sockets: requests are gathered and given to it in one call, which
// brings what has been done of them, and of earlier ones.
//
// What is received lies in buffers of the ring, which the kernel chooses from: a connection on
// which nothing comes needs none.
//
// Invariants:  bytes to be sent, and the ring, live until their completion has been taken.
// Threads:     that which has made it. A forked child may only destroy it.
// Never does:  block.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "dexlock/error.hpp"

struct io_uring;

namespace dexlock {

class Uring {
 public:
  struct Completion {
    std::uint64_t tag = 0;
    int result = 0;  // bytes, or the negative of an errno
    std::uint32_t flags = 0;

    [[nodiscard]] bool last() const;
    [[nodiscard]] bool has_buffer() const;
  };

  // Fails if the kernel refuses io_uring or is older than Linux 6.0, and in a build without
  // liburing.
  static Result<std::unique_ptr<Uring>> open();
  Uring(const Uring&) = delete;
  Uring& operator=(const Uring&) = delete;
  ~Uring();

  // For so many requests before the next exchange().
  [[nodiscard]] bool has_room(unsigned requests) const;
  // Each has completions with its tag until the last one. receive() goes on until the end, an
  // error, cancel(), or until the buffers have run out (ENOBUFS).
  void receive(int fd, std::uint64_t tag);
  void send(int fd, std::string_view bytes, std::uint64_t tag);
  void cancel(std::uint64_t tag);  // has no completion of its own

  // Readable when something has come.
  [[nodiscard]] int descriptor() const;
  // There is something that exchange() would give or bring.
  [[nodiscard]] bool has_work() const;
  // Gives the kernel what has been gathered, and adds what is done to `done`. False: the ring is
  // broken, and no more will come.
  [[nodiscard]] bool exchange(std::vector<Completion>& done);

  [[nodiscard]] std::string_view received(const Completion& completion) const;
  void give_back(const Completion& completion);  // its buffer

 private:
  struct Memory;
  Uring();

  std::unique_ptr<io_uring> ring_;
  Memory* memory_ = nullptr;
  bool made_ = false;
};

}  // namespace dexlock
