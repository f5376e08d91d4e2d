// Finds the processes that a program has started, also after it has exited.
//
// The kernel gives orphans a new parent, so the agent lists the program's descendants while the
// program is alive. A child that was started after the latest list is recognized by its session.
//
// Threads: one.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <vector>

#include "os/platform/process_table.hpp"

namespace dexlock {

class ProgramChildren {
 public:
  explicit ProgramChildren(pid_t program);

  // Lists the descendants again if that is due, and returns the boot time of the next call.
  std::chrono::nanoseconds track();

  // Returns the running descendants other than agents, or nothing if they cannot be known.
  [[nodiscard]] std::optional<std::vector<ProcessStat>> running();
  // Returns true if the process has left the program's session.
  [[nodiscard]] bool is_daemon(const ProcessStat& process) const;
  // Returns true if the program is gone, or if the kernel has begun to end it.
  [[nodiscard]] bool is_program_ending() const;

 private:
  bool list();
  [[nodiscard]] bool is_recent_orphan(const ProcessStat& process) const;

  std::optional<ProcessStat> program_;
  bool is_program_unknown_ = false;
  std::vector<ProcessStat> listed_;
  std::uint64_t listed_at_ = 0;  // This has the unit of a start time.
  std::chrono::nanoseconds due_{};
};

}  // namespace dexlock
