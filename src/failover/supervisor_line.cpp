#include "failover/supervisor_line.hpp"

#include <sys/socket.h>

#include "os/platform/descriptors.hpp"

namespace dexlock {

bool SupervisorLine::accept() {
  UniqueFd socket = accept_connection(listener_.get(), Blocking::yes);
  if (socket.get() < 0) {
    return false;
  }
  socket_ = std::move(socket);
  greeted_ = false;
  return true;
}

void SupervisorLine::hear(const std::function<void(const Words&)>& obey) {
  Words words;
  Heard heard = Heard::message;
  while ((heard = receive_words(socket_.get(), words)) == Heard::message) {
    obey(words);
    if (!connected()) {
      return;
    }
  }
  if (heard == Heard::closed) {
    hang_up();
  }
}

void SupervisorLine::tell(const Words& words) {
  greeted_ = greeted_ || words.front() == "hello";
  if (greeted_ && connected() && !send_words(socket_.get(), words)) {
    hang_up();
  }
}

}  // namespace dexlock
