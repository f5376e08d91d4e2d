#include "os/platform/processes.hpp"

#include <fcntl.h>
#include <linux/sched.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <optional>

#include "os/platform/exec_report.hpp"

namespace dexlock {
namespace {

// glibc declares P_PIDFD only since 2.36. The kernel has known it since 5.4.
#if defined(__GLIBC__) && __GLIBC__ == 2 && __GLIBC_MINOR__ < 36
const auto kByPidfd = static_cast<idtype_t>(3);
#else
constexpr idtype_t kByPidfd = P_PIDFD;
#endif

struct Spawning {
  const SpawnOptions& options;
  const std::function<int(bool)>& child;
  std::optional<ExecReport> report{};  // An emulator such as qemu-user turns vfork into fork.
  // The child writes these two.
  volatile bool shares_memory = false;
  volatile int error = 0;
};

// This is not inlined, so that it overwrites nothing on the stack that the parent still needs.
[[noreturn, gnu::noinline]] void run_child(Spawning& spawning, bool is_in_group) {
  spawning.shares_memory = true;
  const int error = spawning.child(is_in_group);
  spawning.error = error;
  if (spawning.report) {
    spawning.report->send(error);
  }
  ::_exit(exec_failure_status(error));
}

// Moving a process into a control group afterward takes milliseconds.
pid_t clone_into_group(Spawning& spawning) {
  clone_args how{};
  how.flags = CLONE_INTO_CGROUP;
  how.exit_signal = SIGCHLD;
  how.cgroup = static_cast<__u64>(spawning.options.control_group);
  if (spawning.options.waits_for_exec) {
    how.flags |= CLONE_VM | CLONE_VFORK;
  }
#ifdef __x86_64__  // The library's syscall() would return twice on one stack.
  long pid = SYS_clone3;
  asm volatile("syscall" : "+a"(pid) : "D"(&how), "S"(sizeof how) : "rcx", "r11", "memory");
#else
  const long pid = spawning.options.waits_for_exec ? -1 : ::syscall(SYS_clone3, &how, sizeof how);
#endif
  if (pid == 0) {
    run_child(spawning, true);
  }
  return static_cast<pid_t>(pid);
}

pid_t create_child(Spawning& spawning) {
  if (spawning.options.control_group >= 0) {
    if (const pid_t pid = clone_into_group(spawning); pid > 0) {
      return pid;
    }
  }
  // Copying the memory would cost more than everything else that starts a program.
  // posix_spawn() cannot run the caller's function in the child.
  // NOLINTNEXTLINE(bugprone-unsafe-functions,*.insecureAPI.vfork,*.unix.Vfork)
  const pid_t pid = spawning.options.waits_for_exec ? ::vfork() : ::fork();
  if (pid == 0) {
    run_child(spawning, false);
  }
  return pid;
}

}  // namespace

std::expected<pid_t, int> spawn(const SpawnOptions& options,
                                const std::function<int(bool)>& child) {
  Spawning spawning{.options = options, .child = child};
  if (options.waits_for_exec && !spawning.report.emplace(options.used_descriptors).is_open()) {
    spawning.report.reset();
  }
  const pid_t pid = create_child(spawning);
  int error = pid < 0 ? errno : spawning.error;
  if (pid > 0 && spawning.report && !spawning.shares_memory) {
    error = spawning.report->receive();
  }
  if (error == 0) {
    return pid;
  }
  while (pid > 0 && ::waitpid(pid, nullptr, 0) < 0 && errno == EINTR) {
  }
  return std::unexpected(error);
}

void exec_program(char* const* words, char** environment) {
  ::execvpe(words[0], words, environment);
}

void close_on_exec_from(int first) {
#ifdef __GLIBC__  // glibc has a fallback for old kernels.
  ::closefrom(first);
#else
  if (::syscall(SYS_close_range, first, ~0U, 0U) != 0) {
    for (long fd = first, end = ::sysconf(_SC_OPEN_MAX); fd < end && fd < 65'536; ++fd) {
      ::close(static_cast<int>(fd));
    }
  }
#endif
}

// The glibc header for these two calls cannot be used from C++ before version 2.37.
UniqueFd open_process_fd(pid_t pid) {
  return UniqueFd(static_cast<int>(::syscall(SYS_pidfd_open, pid, 0)));
}

bool signal_process_fd(int fd, int signal) {
  return ::syscall(SYS_pidfd_send_signal, fd, signal, nullptr, 0) == 0;
}

// The kernel shows the pid as -1 once the number could belong to another process.
std::string find_pid_script(int fd) {
  return R"(while read -r field pid && [ "$field" != Pid: ]; do :; done </proc/self/fdinfo/)" +
         std::to_string(fd);
}

bool wait_for_child(pid_t /*pid*/, int exit_fd, siginfo_t& info, int options) {
  return ::waitid(kByPidfd, static_cast<id_t>(exit_fd), &info, options) == 0;
}

}  // namespace dexlock
