#include "os/start_child.hpp"

#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "os/environment.hpp"
#include "os/platform/processes.hpp"

namespace dexlock {
namespace {

// What the child needs is made before it is: it takes no memory and no locks.
struct Start {
  const ChildProgram& program;
  std::vector<char*> words;
  std::vector<char*> environment;
  std::vector<int> descriptors;
  pid_t parent = ::getpid();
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
    if (!set_killed_with_parent(true)) {
      return false;
    }
    if (::getppid() != start.parent) {
      ::_exit(exec_failure_status(ENOENT));  // it died before the line above
    }
  }
  for (int signal = 1; program.apart && signal < NSIG; ++signal) {
    ::signal(signal, SIG_DFL);
  }
  if (!put_in_place(start.descriptors)) {
    return false;
  }
  if (program.apart) {
    close_on_exec_from(static_cast<int>(start.descriptors.size()));
  }
  return !program.ready || program.ready();
}

void complain(const char* program, const char* why) {
  static_cast<void>(!::write(STDERR_FILENO, program, std::strlen(program)));
  static_cast<void>(!::write(STDERR_FILENO, why, std::strlen(why)));
}

// Returns the errno if the program cannot be run.
int be_child(Start& start, bool moves) {
  if (prepare(start, moves)) {
    sigset_t none;
    sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    exec_program(start.words.data(), start.environment.data());
  }
  const int error = errno;
  if (start.program.unwaited) {
    complain(start.words[0], error == ENOENT ? ": not found\n" : ": cannot be executed\n");
  }
  return error;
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
  const auto pid =
      spawn({.waits_for_exec = !program.unwaited,
             .control_group = program.born_in_group ? program.group : -1,
             .used_descriptors = static_cast<int>(program.descriptors.size())},
            [&](bool is_in_group) { return be_child(start, program.group >= 0 && !is_in_group); });
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  return pid;
}

}  // namespace dexlock
