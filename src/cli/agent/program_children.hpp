// Finds the processes that a program has left running after it crashed.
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

  // Returns true if a process that the program started, other than an agent, may still be running.
  [[nodiscard]] bool any_running();

 private:
  void list();
  [[nodiscard]] bool is_recent_orphan(const ProcessStat& process) const;

  std::optional<ProcessStat> program_;
  bool is_program_unknown_ = false;
  std::vector<ProcessStat> listed_;
  std::uint64_t listed_at_ = 0;  // This has the unit of a start time.
  std::chrono::nanoseconds due_{};
};

}  // namespace dexlock
