#include "cli/run/front.hpp"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <string>

#include "cli/run/caught_signals.hpp"
#include "cli/run/die_of.hpp"
#include "cli/text/standard_streams.hpp"
#include "process/stop_support.hpp"
#include "system/boot_time.hpp"
#include "system/boot_timer.hpp"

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

void wait_until(std::chrono::nanoseconds moment, Lease& lease, const CaughtSignals& signals) {
  const BootTimer timer;
  std::array<pollfd, 2> watched{pollfd{lease.loss_fd(), POLLIN, 0},
                                pollfd{signals.fd(), POLLIN, 0}};
  while (true) {
    timer.poll_until(watched, moment);
    while (const auto signal = signals.next()) {
      if (ends_the_wait(*signal)) {
        return;
      }
    }
    if (watched[0].revents != 0 || boot_time() >= moment) {
      return;
    }
  }
}

Result<Front> Front::begin(std::optional<int>& status) {
  if (const auto supported = check_stop_support(); !supported) {
    return std::unexpected(supported.error());
  }
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) {
    return fail(Errc::io, std::string("cannot create a pipe: ") + std::strerror(errno));
  }
  UniqueFd heard(ends[0]);
  UniqueFd spoken(ends[1]);
  const pid_t front = ::getpid();
  const pid_t holder = ::fork();
  if (holder < 0) {
    return fail(Errc::io, std::string("cannot start a process: ") + std::strerror(errno));
  }
  if (holder == 0) {
    if (::prctl(PR_SET_PDEATHSIG, SIGKILL) != 0) {
      return fail(Errc::io, std::string("prctl(PR_SET_PDEATHSIG) failed: ") + std::strerror(errno));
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
  ::prctl(PR_SET_PDEATHSIG, 0);
  ::setsid();
  leave_streams({STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO});
  static_cast<void>(!::write(line_.get(), &wait_status, sizeof wait_status));
  line_.reset();
}

}  // namespace dexlock
