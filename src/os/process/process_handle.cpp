#include "os/process/process_handle.hpp"

#include <poll.h>
#include <signal.h>
#include <unistd.h>

#include <cerrno>

#include "os/platform/clock.hpp"
#include "os/platform/process_reads.hpp"
#include "os/platform/processes.hpp"
#include "os/process/process_tree.hpp"

namespace dexlock {

ProcessHandle::ProcessHandle(pid_t pid) : pid_(pid), fd_(open_process_fd(pid)) {
  if (const auto stat = read_process_stat(pid)) {
    start_ = stat->start;
  }
}

ProcessHandle::ProcessHandle(const ProcessStat& process)
    : pid_(process.pid), fd_(open_process_fd(process.pid)), start_(process.start) {
  // This also frees the descriptor if it was the last one, so that /proc can be read again.
  if (fd_.get() >= 0 && !current()) {
    fd_.reset();
  }
}

std::optional<ProcessStat> ProcessHandle::current() const {
  auto stat = start_ ? read_process_stat(pid_) : std::nullopt;
  return stat && stat->start == start_ ? stat : std::nullopt;
}

void ProcessHandle::signal(int signal) const {
  if (fd_.get() >= 0 && (signal_process_fd(fd_.get(), signal) || errno == ESRCH)) {
    return;
  }
  if (current()) {
    ::kill(pid_, signal);
  }
}

bool ProcessHandle::has_exited() const {
  const ReadFailures failures;
  if (const auto stat = read_process_stat(pid_)) {
    return has_ended(*stat) || (start_ && stat->start != start_);
  }
  return !failures.any() || (::kill(pid_, 0) != 0 && errno == ESRCH);
}

bool ProcessHandle::exits_within(std::chrono::milliseconds limit) const {
  if (fd_.get() >= 0) {
    pollfd exited{.fd = fd_.get(), .events = POLLIN, .revents = 0};
    return ::poll(&exited, 1, static_cast<int>(limit.count())) == 1;
  }
  const auto until = boot_time() + limit;
  while (!has_exited()) {
    if (boot_time() >= until) {
      return false;
    }
    ::poll(nullptr, 0, static_cast<int>(kExitPoll.count()));
  }
  return true;
}

}  // namespace dexlock
