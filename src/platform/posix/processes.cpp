#include "platform/processes.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "platform/descriptors.hpp"

#ifndef __linux__
extern "C" char** environ;
#endif

namespace dexlock {
namespace {

// A child that another thread forks at the same moment can keep the pipe open for a long time.
constexpr int kExecLimitMs = 2'000;
constexpr long kDescriptorsMax = 65'536;

// Returns the errno that the child has sent, or 0 if its exec has closed the pipe.
int exec_error(const UniqueFd& pipe) {
  pollfd outcome{.fd = pipe.get(), .events = POLLIN, .revents = 0};
  int error = 0;
  const bool has_failed =
      ::poll(&outcome, 1, kExecLimitMs) == 1 && ::read(pipe.get(), &error, sizeof error) > 0;
  return has_failed ? error : 0;
}

}  // namespace

std::expected<pid_t, int> spawn(const SpawnOptions& options,
                                const std::function<int(bool)>& child) {
  auto pipe = open_pipe();
  UniqueFd report(pipe ? ::fcntl(pipe->second.get(), F_DUPFD_CLOEXEC, options.used_descriptors)
                       : -1);
  if (report.get() < 0) {
    return std::unexpected(errno);
  }
  pipe->second.reset();
  const pid_t pid = ::fork();
  if (pid < 0) {
    return std::unexpected(errno);
  }
  if (pid == 0) {
    const int error = child(false);
    if (options.waits_for_exec) {
      static_cast<void>(!::write(report.get(), &error, sizeof error));
    }
    ::_exit(exec_failure_status(error));
  }
  report.reset();
  const int error = options.waits_for_exec ? exec_error(pipe->first) : 0;
  if (error == 0) {
    return pid;
  }
  while (::waitpid(pid, nullptr, 0) < 0 && errno == EINTR) {
  }
  return std::unexpected(error);
}

void exec_program(char* const* words, char** environment) {
  environ = environment;
  ::execvp(words[0], words);
}

void close_on_exec_from(int first) {
  const long limit = ::sysconf(_SC_OPEN_MAX);
  const long end = limit < 0 ? kDescriptorsMax : std::min(limit, kDescriptorsMax);
  for (int fd = first; fd < end; ++fd) {
    ::fcntl(fd, F_SETFD, FD_CLOEXEC);
  }
}

UniqueFd open_process_fd(pid_t /*pid*/) {
  errno = ENOTSUP;
  return {};
}

bool signal_process_fd(int /*fd*/, int /*signal*/) {
  errno = ENOTSUP;
  return false;
}

std::string kill_group_script(int /*fd*/) { return {}; }

bool wait_for_child(pid_t pid, int /*exit_fd*/, siginfo_t& info, int options) {
  if (::waitid(P_PID, static_cast<id_t>(pid), &info, options) != 0) {
    return false;
  }
  if (info.si_code == CLD_STOPPED) {  // macOS can report a stopped child without being asked.
    info.si_pid = 0;
  }
  return true;
}

}  // namespace dexlock
