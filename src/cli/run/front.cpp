#include "cli/run/front.hpp"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <string>

#include "cli/run/caught_signals.hpp"
#include "cli/run/die_of.hpp"
#include "cli/text/standard_streams.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/descriptors.hpp"
#include "os/platform/events.hpp"
#include "os/platform/processes.hpp"
#include "os/platform/stop_support.hpp"

namespace dexlock {
namespace {

constexpr int kPollMs = 100;  // a holder that has stopped tells nobody but waitpid

int wait_for(pid_t holder, int line, const CaughtSignals& signals) {
  while (true) {
    std::array<pollfd, 2> watched{pollfd{line, POLLIN, 0}, pollfd{signals.fd(), POLLIN, 0}};
    ::poll(watched.data(), watched.size(), kPollMs);
    while (const auto signal = signals.next()) {
      ::kill(holder, *signal);
    }
    int status = 0;
    if (::read(line, &status, sizeof status) == sizeof status) {
      return end_like(status);
    }
    if (::waitpid(holder, &status, WNOHANG | WUNTRACED) != holder) {
      continue;
    }
    if (!WIFSTOPPED(status)) {
      return end_like(status);
    }
    ::raise(SIGSTOP);
    ::kill(holder, SIGCONT);
  }
}

}  // namespace

bool wait_until(std::chrono::nanoseconds moment, Lease& lease, const CaughtSignals& signals) {
  const BootTimer timer;
  std::array<pollfd, 2> watched{pollfd{lease.loss_fd(), POLLIN, 0},
                                pollfd{signals.fd(), POLLIN, 0}};
  while (true) {
    timer.poll_until(watched, moment);
    while (const auto signal = signals.next()) {
      if (ends_the_wait(*signal)) {
        return false;
      }
    }
    if (watched[0].revents != 0 || boot_time() >= moment) {
      return watched[0].revents == 0;
    }
  }
}

Result<Front> Front::begin(std::optional<int>& status) {
  if (const auto supported = check_stop_support(); !supported) {
    return std::unexpected(supported.error());
  }
  auto ends = open_pipe();
  if (!ends) {
    return fail(Errc::io, std::string("cannot create a pipe: ") + std::strerror(errno));
  }
  auto& [heard, spoken] = *ends;
  const pid_t front = ::getpid();
  const pid_t holder = ::fork();
  if (holder < 0) {
    return fail(Errc::io, std::string("cannot start a process: ") + std::strerror(errno));
  }
  if (holder == 0) {
    if (!set_killed_with_parent(true)) {
      return fail(Errc::io, std::string("cannot tie a helper process to its parent: ") +
                                std::strerror(errno));
    }
    if (::getppid() != front) {
      ::_exit(1);  // it died before the line above
    }
    return Front(std::move(spoken));
  }
  const CaughtSignals signals;
  leave_streams({STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO});
  spoken.reset();
  ::fcntl(heard.get(), F_SETFL, O_NONBLOCK);
  status = wait_for(holder, heard.get(), signals);
  return Front(UniqueFd());
}

void Front::let_go(int wait_status) {
  set_killed_with_parent(false);
  ::setsid();
  leave_streams({STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO});
  static_cast<void>(!::write(line_.get(), &wait_status, sizeof wait_status));
  line_.reset();
}

}  // namespace dexlock
