// The FIFOs to which the agent writes one lock's deadlines, for processes that work under the lock.
//
// Threads: one. SIGPIPE must be ignored.
#pragma once

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <string>
#include <vector>

#include "dexlock/error.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock {

class Followers {
 public:
  [[nodiscard]] Result<void> add(const std::string& path) {
    UniqueFd fifo(::open(path.c_str(), O_WRONLY | O_NONBLOCK | O_CLOEXEC | O_NOCTTY));
    if (struct stat file{}; ::fstat(fifo.get(), &file) != 0 || !S_ISFIFO(file.st_mode)) {
      return fail(Errc::io, "cannot write to " + path + "; it must be a FIFO that has a reader");
    }
    fifos_.push_back(std::move(fifo));
    return {};
  }

  // Zero stands for a loss. Returns true if any FIFO still has a reader.
  bool send(std::chrono::milliseconds deadline) {
    std::erase_if(fifos_, [deadline](const UniqueFd& fifo) {
      const std::string line = std::to_string(deadline.count()) + '\n';
      return ::write(fifo.get(), line.data(), line.size()) < 0 && errno == EPIPE;
    });
    return !fifos_.empty();
  }

 private:
  std::vector<UniqueFd> fifos_;
};

}  // namespace dexlock
