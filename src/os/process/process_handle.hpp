// Refers to one process, and never to a later process that reuses its pid.
//
// It uses a process descriptor where the kernel provides one. Otherwise it compares the start time
// immediately before it calls kill().
//
// Threads: any.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <optional>

#include "os/platform/events.hpp"
#include "os/platform/process_table.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock {

// How often to check whether a process has exited when there is no descriptor to wait on.
inline constexpr std::chrono::milliseconds kExitPoll{5};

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
  // Returns false if the process is running, or may be.
  [[nodiscard]] bool has_exited() const;

  pid_t pid_ = 0;
  UniqueFd fd_;
  std::optional<std::uint64_t> start_;
};

}  // namespace dexlock
