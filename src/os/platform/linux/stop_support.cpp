#include "os/platform/stop_support.hpp"

#include <dirent.h>
#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <string>
#include <string_view>

#include "os/platform/process_table.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock {
namespace {

// Each of these functions returns 0 if the call works, and otherwise the errno.

int errno_unless(bool works) { return works ? 0 : errno; }

int try_timerfd_create() {
  const UniqueFd timer(::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC));
  return errno_unless(timer.get() >= 0);
}

// A call that reaches the kernel rejects the invalid descriptor.
int try_timerfd_settime() {
  const itimerspec never{};
  return errno_unless(::timerfd_settime(-1, 0, &never, nullptr) == 0 || errno == EBADF);
}

int try_signalfd() {
  sigset_t none;
  sigemptyset(&none);
  const UniqueFd signals(::signalfd(-1, &none, SFD_CLOEXEC));
  return errno_unless(signals.get() >= 0);
}

int try_eventfd() {
  const UniqueFd event(::eventfd(0, EFD_CLOEXEC));
  return errno_unless(event.get() >= 0);
}

int try_sigprocmask() {
  sigset_t blocked;
  return ::pthread_sigmask(SIG_BLOCK, nullptr, &blocked);
}

// Sets the option to the value that it already has.
template <int Get, int Set>
int try_prctl() {
  int value = 0;
  return errno_unless(::prctl(Get, &value) == 0 &&
                      ::prctl(Set, static_cast<unsigned long>(value)) == 0);
}

int try_kill() { return errno_unless(::kill(::getpid(), 0) == 0); }

int try_poll() { return errno_unless(::poll(nullptr, 0, 0) == 0 || errno == EINTR); }

// No process is its own child, and no process group is negative.
int try_waitpid() {
  return errno_unless(::waitpid(::getpid(), nullptr, WNOHANG) >= 0 || errno == ECHILD);
}
int try_setpgid() { return errno_unless(::setpgid(0, -1) == 0 || errno == EINVAL); }

// Listing all of /proc would be slow on a busy machine, so this lists a small directory in it.
int try_list_proc() {
  DIR* const all = ::opendir("/proc");
  if (all == nullptr) {
    return errno;
  }
  ::closedir(all);
  DIR* const threads = ::opendir("/proc/self/task");
  if (threads == nullptr) {
    return errno;
  }
  errno = ENOENT;
  const int error = errno_unless(::readdir(threads) != nullptr);
  ::closedir(threads);
  return error;
}

struct RequiredCall {
  std::string_view name;
  int (*attempt)();
};

constexpr std::array kRequiredCalls{
    RequiredCall{"timerfd_create", try_timerfd_create},
    RequiredCall{"timerfd_settime", try_timerfd_settime},
    RequiredCall{"signalfd", try_signalfd},
    RequiredCall{"eventfd", try_eventfd},
    RequiredCall{"sigprocmask", try_sigprocmask},
    RequiredCall{"prctl(PR_SET_CHILD_SUBREAPER)",
                 try_prctl<PR_GET_CHILD_SUBREAPER, PR_SET_CHILD_SUBREAPER>},
    RequiredCall{"prctl(PR_SET_PDEATHSIG)", try_prctl<PR_GET_PDEATHSIG, PR_SET_PDEATHSIG>},
    RequiredCall{"kill", try_kill},
    RequiredCall{"poll", try_poll},
    RequiredCall{"wait4", try_waitpid},
    RequiredCall{"setpgid", try_setpgid},
    RequiredCall{"listing /proc", try_list_proc},
};

std::string_view remedy_for_call(int error) {
  switch (error) {
    case EMFILE:
    case ENFILE:
      return "raise the limit on open files";
    case ENOMEM:
      return "free some memory";
    case ENOENT:
      return "mount /proc";
    default:
      return "allow it in the seccomp profile or sandbox that dex-lock runs in";
  }
}

}  // namespace

Result<void> check_stop_support() {
  for (const RequiredCall& call : kRequiredCalls) {
    if (const int error = call.attempt(); error != 0) {
      return fail(Errc::io, std::string(kCannotStop) + std::string(call.name) + " failed: " +
                                std::strerror(error) + "; " + std::string(remedy_for_call(error)));
    }
  }
  // The /proc of another PID namespace lists other processes under the same numbers.
  if (const auto own = read_own_stat(); !own || own->pid != ::getpid()) {
    return fail(Errc::io,
                std::string(kCannotStop) +
                    "/proc does not show this PID namespace; mount a new /proc for the namespace, "
                    "as unshare --mount-proc does");
  }
  return {};
}

}  // namespace dexlock
