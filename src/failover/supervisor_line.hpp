// The guard's end of the connection with the supervisor of its package: whoever called last is it.
//
// Threads: one.
#pragma once

#include <functional>
#include <utility>

#include "failover/guard_socket.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock {

class SupervisorLine {
 public:
  explicit SupervisorLine(UniqueFd listener) : listener_(std::move(listener)) {}

  // Returns true if a new supervisor has replaced the previous one.
  [[nodiscard]] bool accept();
  // Calls `obey` for all that it has said; that may hang up.
  void hear(const std::function<void(const Words&)>& obey);
  // It may be slow; one that reads nothing for so long that the socket is full is as good as gone.
  // A new supervisor receives nothing before the reply to its "hello".
  void tell(const Words& words);
  void hang_up() { socket_.reset(); }

  [[nodiscard]] bool connected() const { return socket_.get() >= 0; }

  [[nodiscard]] int listener_fd() const { return listener_.get(); }
  [[nodiscard]] int fd() const { return socket_.get(); }

 private:
  UniqueFd listener_;
  UniqueFd socket_;
  bool greeted_ = false;
};

}  // namespace dexlock
