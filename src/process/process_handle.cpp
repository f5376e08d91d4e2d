#include "process/process_handle.hpp"

#include <poll.h>
#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>

#include "process/process_tree.hpp"
#include "system/boot_time.hpp"

namespace dexlock {

UniqueFd open_exit_fd(pid_t pid) {
  return UniqueFd(static_cast<int>(::syscall(SYS_pidfd_open, pid, 0)));
}

ProcessHandle::ProcessHandle(pid_t pid) : pid_(pid), pidfd_(open_exit_fd(pid)) {
  if (const auto stat = read_process_stat(pid)) {
    start_ = stat->start;
  }
}

ProcessHandle::ProcessHandle(const ProcessStat& process)
    : pid_(process.pid), pidfd_(open_exit_fd(process.pid)), start_(process.start) {
  // This also frees the descriptor if it was the last one, so that /proc can be read again.
  if (pidfd_.get() >= 0 && !current()) {
    pidfd_.reset();
  }
}

std::optional<ProcessStat> ProcessHandle::current() const {
  auto stat = start_ ? read_process_stat(pid_) : std::nullopt;
  return stat && stat->start == start_ ? stat : std::nullopt;
}

void ProcessHandle::signal(int signal) const {
  if (pidfd_.get() >= 0 &&
      (::syscall(SYS_pidfd_send_signal, pidfd_.get(), signal, nullptr, 0) == 0 || errno == ESRCH)) {
    return;
  }
  if (current()) {
    ::kill(pid_, signal);
  }
}

bool ProcessHandle::exits_within(std::chrono::milliseconds limit) const {
  if (pidfd_.get() >= 0) {
    pollfd exited{.fd = pidfd_.get(), .events = POLLIN, .revents = 0};
    return ::poll(&exited, 1, static_cast<int>(limit.count())) == 1;
  }
  const auto until = boot_time() + limit;
  for (auto stat = current(); stat && !has_ended(*stat); stat = current()) {
    if (boot_time() >= until) {
      return false;
    }
    ::poll(nullptr, 0, static_cast<int>(kExitPoll.count()));
  }
  return true;
}

}  // namespace dexlock
