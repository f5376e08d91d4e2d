#include "system/start_child.hpp"

#include <fcntl.h>
#include <linux/sched.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "system/environment.hpp"

namespace dexlock {
namespace {

constexpr int kNotFound = 127;
constexpr int kNotExecutable = 126;

// What the child needs is made before it is: it takes no memory and no locks.
struct Start {
  const ChildProgram& program;
  std::vector<char*> words;
  std::vector<char*> environment;
  std::vector<int> descriptors;
  pid_t parent = ::getpid();
  volatile int error = 0;  // written by the child
};

bool enter(int group) {
  const int file = ::openat(group, "cgroup.procs", O_WRONLY | O_CLOEXEC);
  return ::write(file, "0", 1) == 1;
}

// One that is closed here is closed there. All are held above those that they become.
bool put_in_place(std::vector<int>& descriptors) {
  const int count = static_cast<int>(descriptors.size());
  const int nothing = count > 0 ? ::open("/dev/null", O_RDWR | O_CLOEXEC) : -1;
  for (int& one : descriptors) {
    one = ::fcntl(one < 0 ? nothing : one, F_DUPFD_CLOEXEC, count);
    if (one < 0 && errno != EBADF) {
      return false;
    }
  }
  for (int at = 0; at < count; ++at) {
    ::dup2(descriptors[static_cast<std::size_t>(at)], at);
  }
  return true;
}

void close_from(unsigned first) {
#ifdef __GLIBC__  // which knows what to do on old kernels
  ::closefrom(static_cast<int>(first));
#else
  ::syscall(SYS_close_range, first, ~0U, 0U);
#endif
}

bool prepare(Start& start, bool moves) {
  const ChildProgram& program = start.program;
  if (moves && !enter(program.group) && !program.unwaited) {
    return false;
  }
  // If a session is refused, a process group is enough to signal the child and its descendants.
  if (!(program.apart && ::setsid() >= 0) && ::setpgid(0, 0) != 0) {
    return false;
  }
  if (program.dies_with_us) {
    if (::prctl(PR_SET_PDEATHSIG, SIGKILL) != 0) {
      return false;
    }
    if (::getppid() != start.parent) {
      ::_exit(kNotFound);  // it died before the line above
    }
  }
  for (int signal = 1; program.apart && signal < NSIG; ++signal) {
    ::signal(signal, SIG_DFL);
  }
  if (!put_in_place(start.descriptors)) {
    return false;
  }
  if (program.apart) {
    close_from(static_cast<unsigned>(start.descriptors.size()));
  }
  return !program.ready || program.ready();
}

void complain(const char* program, const char* why) {
  static_cast<void>(!::write(STDERR_FILENO, program, std::strlen(program)));
  static_cast<void>(!::write(STDERR_FILENO, why, std::strlen(why)));
}

// Apart, so that it shares no place on the stack with what its parent still needs.
[[noreturn, gnu::noinline]] void be_child(Start& start, bool moves) {
  if (prepare(start, moves)) {
    sigset_t none;
    sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    ::execvpe(start.words[0], start.words.data(), start.environment.data());
  }
  const int error = errno;
  start.error = error;
  if (start.program.unwaited) {
    complain(start.words[0], error == ENOENT ? ": not found\n" : ": cannot be executed\n");
  }
  ::_exit(error == ENOENT ? kNotFound : kNotExecutable);
}

// -1, and errno: there is none, and it must move there. To move a process costs milliseconds.
pid_t bear_in_group(Start& start) {
  clone_args how{};
  how.flags = CLONE_INTO_CGROUP;
  how.exit_signal = SIGCHLD;
  how.cgroup = static_cast<__u64>(start.program.group);
  if (!start.program.unwaited) {
    how.flags |= CLONE_VM | CLONE_VFORK;
  }
#ifdef __x86_64__  // the library's syscall() would return twice over one stack
  long pid = SYS_clone3;
  asm volatile("syscall" : "+a"(pid) : "D"(&how), "S"(sizeof how) : "rcx", "r11", "memory");
#else
  const long pid = start.program.unwaited ? ::syscall(SYS_clone3, &how, sizeof how) : -1;
#endif
  if (pid == 0) {
    be_child(start, false);
  }
  return static_cast<pid_t>(pid);
}

pid_t bear(Start& start) {
  const bool in_group = start.program.group >= 0;
  if (in_group && start.program.born_in_group) {
    if (const pid_t pid = bear_in_group(start); pid > 0) {
      return pid;
    }
  }
  const pid_t pid = start.program.unwaited ? ::fork() : ::vfork();
  if (pid == 0) {
    be_child(start, in_group);
  }
  return pid;
}

}  // namespace

std::expected<pid_t, int> start_child(const ChildProgram& program) {
  std::vector<std::string> settings = program.settings;
  Start start{.program = program,
              .words = pointers(program.words),
              .environment = environment_with(settings),
              .descriptors = program.descriptors};
  // No handler of this process may run in the child.
  sigset_t all;
  sigset_t before;
  sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);
  const pid_t pid = bear(start);
  const int error = pid < 0 ? errno : start.error;
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (error == 0) {
    return pid;
  }
  while (pid > 0 && ::waitpid(pid, nullptr, 0) < 0 && errno == EINTR) {
  }
  return std::unexpected(error);
}

}  // namespace dexlock
