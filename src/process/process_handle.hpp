// Refers to one process, and never to a later process that reuses its pid.
//
// It uses a pidfd where the kernel provides one. Otherwise it compares the start time in /proc
// immediately before it calls kill().
//
// Threads: any.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <optional>

#include "process/process_stat.hpp"
#include "system/unique_fd.hpp"

namespace dexlock {

// How often to check whether a process has exited when there is no pidfd to wait on.
inline constexpr std::chrono::milliseconds kExitPoll{5};

// Returns a descriptor that becomes readable when the process exits, or -1 if it is refused.
[[nodiscard]] UniqueFd open_exit_fd(pid_t pid);

class ProcessHandle {
 public:
  ProcessHandle() = default;
  // Refers to the process that has this pid now.
  explicit ProcessHandle(pid_t pid);
  // Refers to a process that was seen earlier, and that may have exited since.
  explicit ProcessHandle(const ProcessStat& process);

  void signal(int signal) const;
  // Returns false if the process is still running after `limit`.
  [[nodiscard]] bool exits_within(std::chrono::milliseconds limit) const;

 private:
  // Returns nothing if the pid is unused or belongs to another process.
  [[nodiscard]] std::optional<ProcessStat> current() const;

  pid_t pid_ = 0;
  UniqueFd pidfd_;
  std::optional<std::uint64_t> start_;
};

}  // namespace dexlock
