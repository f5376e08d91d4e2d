// Reads the system's table of processes. POSIX has no interface for it.
//
// A result can be incomplete, for example if memory runs out. process_reads.hpp detects that.
//
// Threads: any.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace dexlock {

// These are the bits of ProcessStat::flags. They have the values that Linux uses.
inline constexpr std::uint64_t kForkedWithoutExec = 0x40;
inline constexpr std::uint64_t kKernelThread = 0x00200000;

struct ProcessStat {
  pid_t pid{};
  std::string command;  // This has at most 15 bytes of any kind.
  char state = '?';     // Z and X mean that it has exited, and T that it is stopped.
  pid_t parent{};       // This is 0 if the parent is in another PID namespace.
  pid_t session{};
  std::uint64_t flags{};
  // The start time, in a unit of the system. A later process with the same pid has a different one.
  std::uint64_t start{};
};

// Returns nothing if the process does not exist or is hidden from this user.
[[nodiscard]] std::optional<ProcessStat> read_process_stat(pid_t pid);
[[nodiscard]] std::optional<ProcessStat> read_own_stat();
// Returns all processes that this user may see.
[[nodiscard]] std::vector<ProcessStat> all_processes();
// Returns nothing if the system cannot list them.
[[nodiscard]] std::optional<std::vector<pid_t>> children_of(pid_t parent);
// Follows the lists of children down from `root`, which must adopt orphans and have one thread. The
// cost does not depend on how many other processes exist. The result may lack processes while
// others exit, but it is empty only if all have ended. Returns nothing if the lists cannot tell.
[[nodiscard]] std::optional<std::vector<ProcessStat>> live_descendants(pid_t root);

// Returns true for a zombie whose threads have all exited.
[[nodiscard]] bool has_ended(const ProcessStat& process);

// Returns the start time that a process would have if it were started now.
[[nodiscard]] std::uint64_t current_start_time();
// Converts a start time to the clock of boot_time().
[[nodiscard]] std::chrono::nanoseconds boot_time_of_start(std::uint64_t start);

// Each of these returns an empty string if this user may not see the information. Every argument
// and every NAME=VALUE setting is followed by a NUL byte. Long arguments may be cut off.
[[nodiscard]] std::string read_arguments(pid_t pid);
[[nodiscard]] std::string read_environment(pid_t pid);
[[nodiscard]] std::string executable_of(pid_t pid);

// Returns true if the process was started with this NAME=VALUE setting in its environment.
[[nodiscard]] bool was_started_with(pid_t pid, const std::string& setting);

}  // namespace dexlock
