#include "os/platform/exec_report.hpp"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <utility>

#include "os/platform/descriptors.hpp"

namespace dexlock {

ExecReport::ExecReport(int used_descriptors) {
  if (auto pipe = open_pipe()) {
    reading_ = std::move(pipe->first);
    writing_ = pipe->second.get() >= used_descriptors
                   ? std::move(pipe->second)
                   : UniqueFd(::fcntl(pipe->second.get(), F_DUPFD_CLOEXEC, used_descriptors));
  }
}

void ExecReport::send(int error) const {
  static_cast<void>(!::write(writing_.get(), &error, sizeof error));
}

int ExecReport::receive() {
  // A child that another thread forks at the same moment can keep the pipe open for a long time.
  constexpr int kLimitMs = 2'000;
  writing_.reset();
  pollfd outcome{.fd = reading_.get(), .events = POLLIN, .revents = 0};
  int error = 0;
  const bool has_failed =
      ::poll(&outcome, 1, kLimitMs) == 1 && ::read(reading_.get(), &error, sizeof error) > 0;
  return has_failed ? error : 0;
}

}  // namespace dexlock
