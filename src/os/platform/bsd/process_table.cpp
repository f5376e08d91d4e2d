// The process table of macOS and FreeBSD. Start times are in microseconds: since 1970 on macOS, and
// since boot on FreeBSD.
#include "os/platform/process_table.hpp"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>

#include "os/platform/bsd/sysctl.hpp"
#include "os/platform/clock.hpp"
#include "os/platform/process_reads.hpp"

#ifdef __APPLE__
#include <libproc.h>
#include <mach/mach_time.h>
#else
#include <sys/user.h>
#endif

namespace dexlock {
namespace {

using std::chrono::microseconds;

std::uint64_t microseconds_in(const timeval& time) {
  return static_cast<std::uint64_t>(time.tv_sec * 1'000'000 + time.tv_usec);
}

std::string command_in(const char* name) { return std::string(name).substr(0, 15); }

char state_letter(int state) { return state == SZOMB ? 'Z' : state == SSTOP ? 'T' : 'S'; }

std::uint64_t flags_in(long flags) {
  return ((flags & P_EXEC) == 0 ? kForkedWithoutExec : 0) |
         ((flags & P_SYSTEM) != 0 ? kKernelThread : 0);
}

#ifdef __APPLE__

constexpr int kEveryProcess = KERN_PROC_ALL;
constexpr clockid_t kStartClock = CLOCK_REALTIME;

std::uint64_t start_time_shift() { return 0; }

ProcessStat stat_in(const kinfo_proc& entry) {
  return {.pid = entry.kp_proc.p_pid,
          .command = command_in(entry.kp_proc.p_comm),
          .state = state_letter(entry.kp_proc.p_stat),
          .parent = entry.kp_eproc.e_ppid,
          .session = ::getsid(entry.kp_proc.p_pid),
          .flags = flags_in(entry.kp_proc.p_flag),
          .start = microseconds_in(entry.kp_proc.p_starttime)};
}

// The kernel returns the number of arguments, the program's path, padding, the arguments and the
// environment. This returns the last two.
std::pair<std::string, std::string> read_start_texts(pid_t pid) {
  const std::string all = read_sysctl({CTL_KERN, KERN_PROCARGS2, pid}, ARG_MAX + sizeof(int));
  const std::size_t begin =
      std::min(all.find_first_not_of('\0', all.find('\0', sizeof(int))), all.size());
  std::size_t end = begin;
  for (int left = value_in<int>(all).value_or(0); left > 0 && end < all.size(); --left) {
    end = std::min(all.find('\0', end), all.size() - 1) + 1;
  }
  return {all.substr(begin, end - begin), all.substr(end)};
}

#else

constexpr int kEveryProcess = KERN_PROC_PROC;
constexpr clockid_t kStartClock = CLOCK_MONOTONIC;

// The kernel adds the boot time to start times, and changes it when the wall clock is set.
std::uint64_t start_time_shift() {
  return microseconds_in(value_in<timeval>(read_sysctl("kern.boottime")).value_or(timeval{}));
}

ProcessStat stat_in(const kinfo_proc& entry) {
  return {.pid = entry.ki_pid,
          .command = command_in(entry.ki_comm),
          .state = state_letter(entry.ki_stat),
          .parent = entry.ki_ppid,
          .session = entry.ki_sid,
          .flags = flags_in(entry.ki_flag),
          .start = microseconds_in(entry.ki_start)};
}

#endif

std::vector<ProcessStat> read_processes(int selector, pid_t pid) {
  std::string table;
  std::uint64_t shift = 0;
  do {
    shift = start_time_shift();
    table = read_sysctl({CTL_KERN, KERN_PROC, selector, pid});
  } while (shift != start_time_shift());
  std::vector<ProcessStat> found;
  while (const auto entry = value_in<kinfo_proc>(table, found.size() * sizeof(kinfo_proc))) {
    found.push_back(stat_in(*entry));
    found.back().start -= shift;
  }
  std::erase_if(found, [](const ProcessStat& process) { return process.pid == 0; });
  return found;
}

}  // namespace

std::optional<ProcessStat> read_process_stat(pid_t pid) {
  const auto found = read_processes(KERN_PROC_PID, pid);
  return found.empty() ? std::nullopt : std::optional(found.front());
}

std::optional<ProcessStat> read_own_stat() { return read_process_stat(::getpid()); }

std::vector<ProcessStat> all_processes() {
  auto found = read_processes(kEveryProcess, 0);
  if (found.empty()) {
    record_read_failure(errno);  // The table always contains this process.
  }
  return found;
}

std::optional<std::vector<pid_t>> children_of(pid_t parent) {
  std::vector<pid_t> children;
  for (const ProcessStat& process : all_processes()) {
    if (process.parent == parent) {
      children.push_back(process.pid);
    }
  }
  return children;
}

// Every list of children costs as much as the whole table here.
std::optional<std::vector<ProcessStat>> live_descendants(pid_t /*root*/) { return std::nullopt; }

bool has_ended(const ProcessStat& process) { return process.state == 'Z'; }

std::uint64_t current_start_time() {
  return static_cast<std::uint64_t>(read_clock(kStartClock) / microseconds(1));
}

#ifdef __APPLE__

// The wall clock may have been set or slewed since `start`, so this uses the kernel's other record
// of the start, which is on the clock of raw_time(). Earlier sleeps are added only if the machine
// has stayed awake since then, so the result may be too early, but never too late.
std::chrono::nanoseconds boot_time_of_start(std::uint64_t start) {
  const auto all = all_processes();
  const auto process = std::ranges::find(all, start, &ProcessStat::start);
  rusage_info_v0 usage{};
  mach_timebase_info_data_t tick{};
  if (process == all.end() || ::mach_timebase_info(&tick) != KERN_SUCCESS ||
      ::proc_pid_rusage(process->pid, RUSAGE_INFO_V0, reinterpret_cast<rusage_info_t*>(&usage)) !=
          0) {
    return {};
  }
  const std::chrono::nanoseconds raw_start(usage.ri_proc_start_abstime * tick.numer / tick.denom);
  const auto boot_now = boot_time();
  const auto raw_age = raw_time() - raw_start;
  const auto wall_age = read_clock(kStartClock) - microseconds(start);
  const auto last_wake = value_in<std::uint64_t>(read_sysctl("kern.wake_abs_time"));
  // The wall clock reveals a sleep whose end the kernel has not recorded yet.
  const bool has_stayed_awake = last_wake && *last_wake < usage.ri_proc_start_abstime &&
                                wall_age < raw_age + std::chrono::seconds(1);
  return has_stayed_awake ? boot_now - raw_age : raw_start;
}

std::string read_arguments(pid_t pid) { return read_start_texts(pid).first; }

std::string read_environment(pid_t pid) { return read_start_texts(pid).second; }

std::string executable_of(pid_t pid) {
  std::string path(PROC_PIDPATHINFO_MAXSIZE, '\0');
  return ::proc_pidpath(pid, path.data(), PROC_PIDPATHINFO_MAXSIZE) > 0 ? path.c_str() : "";
}

#else

// Earlier sleeps are left out, so the result may be too early, but never too late.
std::chrono::nanoseconds boot_time_of_start(std::uint64_t start) { return microseconds(start); }

std::string read_arguments(pid_t pid) {
  return read_sysctl({CTL_KERN, KERN_PROC, KERN_PROC_ARGS, pid});
}

std::string read_environment(pid_t pid) {
  return read_sysctl({CTL_KERN, KERN_PROC, KERN_PROC_ENV, pid});
}

std::string executable_of(pid_t pid) {
  return read_sysctl({CTL_KERN, KERN_PROC, KERN_PROC_PATHNAME, pid}).c_str();
}

#endif

}  // namespace dexlock
