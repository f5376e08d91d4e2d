#include "net/child_process.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>
#include <tuple>

#include "os/mutex.hpp"
#include "os/of_this_process.hpp"
#include "os/own_helpers.hpp"
#include "os/platform/descriptors.hpp"
#include "os/platform/events.hpp"
#include "os/platform/processes.hpp"
#include "os/start_child.hpp"

namespace dexlock {

namespace {

// The status of a child that has ended, reaping it; nothing while it runs.
std::optional<ChildStatus> reap_now(pid_t pid, const UniqueFd& exit_fd, int options = 0) {
  siginfo_t info{};
  bool is_known = false;
  do {
    is_known = wait_for_child(pid, exit_fd.get(), info, WEXITED | WNOHANG | options);
  } while (!is_known && errno == EINTR);
  if (!is_known) {
    return ChildStatus{};  // ECHILD: the program ignores SIGCHLD, or reaps every child itself
  }
  if (info.si_pid == 0) {
    return std::nullopt;
  }
  if (info.si_code == CLD_EXITED) {
    return ChildStatus{.exit_status = info.si_status};
  }
  return ChildStatus{.signal = info.si_status};
}

// Children that had not yet exited when their owner went.
class Unreaped {
 public:
  static Unreaped& instance() { return of_this_process<Unreaped>(); }
  void add(pid_t pid, UniqueFd exit_fd) {
    const MutexLock lock(mutex_);
    children_.emplace_back(pid, std::move(exit_fd));
  }
  void sweep() {
    const MutexLock lock(mutex_);
    std::erase_if(children_, [](const auto& child) {
      return reap_now(child.first, child.second).has_value();
    });
  }

 private:
  Mutex mutex_;
  std::vector<std::pair<pid_t, UniqueFd>> children_ GUARDED_BY(mutex_);
};

// A caller may run with 0, 1 or 2 closed. Then a new descriptor could land there, be taken for the
// caller's own standard stream, and be overwritten while the child's streams are put in place.
bool lift_above_standard(UniqueFd& fd) {
  if (fd.get() >= 0 && fd.get() <= STDERR_FILENO) {
    fd = UniqueFd(::fcntl(fd.get(), F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
  }
  return fd.get() >= 0;
}

bool set_non_blocking(const UniqueFd& fd) {
  const int flags = ::fcntl(fd.get(), F_GETFL);
  return flags >= 0 && ::fcntl(fd.get(), F_SETFL, flags | O_NONBLOCK) == 0;
}

struct Pair {
  UniqueFd ours;
  UniqueFd childs;

  bool take(std::optional<FdPair> ends) {
    if (!ends) {
      return false;
    }
    std::tie(ours, childs) = std::move(*ends);
    return lift_above_standard(ours) && lift_above_standard(childs) && set_non_blocking(ours);
  }
};

std::unexpected<Error> cannot_run(const std::string& program, int error) {
  const char* const reason = std::strerror(error);
  if (error == ENOENT || error == EACCES || error == ENOEXEC || error == ENOTDIR) {
    return fail(
        Errc::bad_config,
        fmt::format("cannot run '{}': {}; install it, or correct its name", program, reason));
  }
  return fail(
      Errc::io,
      fmt::format(
          "cannot start '{}': {}; check the limits on processes, memory and file descriptors",
          program, reason));
}

Result<void> check_words(const std::vector<std::string>& argv) {
  if (argv.empty() || argv.front().empty()) {
    return fail(Errc::bad_argument, "no program was specified");
  }
  for (const std::string& word : argv) {
    if (word.find('\0') != std::string::npos) {
      return fail(Errc::bad_argument,
                  "an argument of the command contains a NUL byte; remove the byte");
    }
  }
  return {};
}

}  // namespace

void reap_later(UniqueFd pidfd) {
  if (lift_above_standard(pidfd)) {
    Unreaped::instance().add(0, std::move(pidfd));
  }
}

void reap_later(pid_t pid) { reap_later(open_process_fd(pid)); }

Result<ChildProcess::Started> ChildProcess::start(const std::vector<std::string>& argv,
                                                  bool with_stdin_reader,
                                                  const std::vector<std::string>& settings,
                                                  const std::string& directory) {
  Unreaped::instance().sweep();
  if (auto checked = check_words(argv); !checked) {
    return std::unexpected(checked.error());
  }
  Pair in;
  Pair out;
  Pair err;
  if (!in.take(open_socket_pair(SOCK_STREAM, Blocking::yes)) || !out.take(open_pipe()) ||
      !err.take(open_pipe())) {
    return cannot_run(argv[0], errno == EACCES ? EMFILE : errno);
  }
  std::expected<pid_t, int> started;
  OwnHelpers::instance().add_started([&] {
    started = start_child({.words = argv,
                           .settings = settings,
                           .descriptors = {in.childs.get(), out.childs.get(), err.childs.get()},
                           .apart = true,
                           .unwaited = !directory.empty(),  // Its file system may hang.
                           .ready = [&directory] {
                             std::ignore = directory.empty() || ::chdir(directory.c_str()) == 0;
                             return true;
                           }});
    return started.value_or(-1);
  });
  if (!started) {
    return cannot_run(argv[0], started.error());
  }
  const pid_t pid = *started;
  UniqueFd pidfd = open_exit_fd(pid);
  if (pidfd.get() < 0 || !lift_above_standard(pidfd)) {
    // Out of descriptors: the one place that waits, for a child that has just been killed.
    const int error = errno;
    ::kill(-pid, SIGKILL);
    ::waitpid(pid, nullptr, 0);
    OwnHelpers::instance().remove(pid);
    return cannot_run(argv[0], error);
  }
  return Started{
      ChildProcess(pid, std::move(pidfd)),
      ChildStreams{std::move(in.ours), std::move(out.ours), std::move(err.ours),
                   with_stdin_reader ? std::move(in.childs) : UniqueFd()},
  };
}

ChildProcess::ChildProcess(pid_t pid, UniqueFd pidfd)
    : pid_(pid), pidfd_(std::move(pidfd)), tether_(pid > 0 ? GroupTether::make(pid) : nullptr) {}

ChildProcess::ChildProcess(ChildProcess&& other) noexcept
    : pid_(std::exchange(other.pid_, -1)),
      pidfd_(std::move(other.pidfd_)),
      status_(std::exchange(other.status_, std::nullopt)),
      tether_(std::move(other.tether_)) {}

ChildProcess& ChildProcess::operator=(ChildProcess&& other) noexcept {
  if (this != &other) {
    abandon();
    pid_ = std::exchange(other.pid_, -1);
    pidfd_ = std::move(other.pidfd_);
    status_ = std::exchange(other.status_, std::nullopt);
    tether_ = std::move(other.tether_);
  }
  return *this;
}

ChildProcess::~ChildProcess() { abandon(); }

UniqueFd ChildProcess::let_go() {
  untether();
  OwnHelpers::instance().remove(pid_);
  pid_ = -1;
  return std::move(pidfd_);
}

void ChildProcess::abandon() {
  if (pid_ == 0 && pidfd_.get() >= 0) {
    kill_group();
  }
  if (pid_ <= 0) {
    return;
  }
  kill_group();
  OwnHelpers::instance().remove(pid_);
  if (!reap()) {
    Unreaped::instance().add(pid_, std::move(pidfd_));
  }
  Unreaped::instance().sweep();
}

void ChildProcess::kill_group() {
  if (pid_ == 0 && pidfd_.get() >= 0) {
    signal_process_fd(pidfd_.get(), SIGKILL);
  }
  if (pid_ <= 0 || status_) {
    return;
  }
  siginfo_t info{};
  if (!wait_for_child(pid_, pidfd_.get(), info, WEXITED | WNOHANG | WNOWAIT)) {
    return;  // reaped by somebody else: the number may belong to a stranger by now
  }
  ::kill(-pid_, SIGKILL);
  if (!signal_process_fd(pidfd_.get(), SIGKILL)) {  // It may have changed its group.
    ::kill(pid_, SIGKILL);
  }
}

std::optional<ChildStatus> ChildProcess::peek() const {
  return status_ ? status_ : reap_now(pid_, pidfd_, WNOWAIT);
}

std::optional<ChildStatus> ChildProcess::reap() {
  if (!status_ && pidfd_.get() >= 0) {
    status_ = reap_now(pid_, pidfd_);
    if (status_) {
      untether();
      OwnHelpers::instance().remove(pid_);
    }
  }
  return status_;
}

}  // namespace dexlock
