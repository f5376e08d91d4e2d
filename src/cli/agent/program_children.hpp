// Finds the processes that a program has started, also after it has exited.
//
// The kernel gives orphans a new parent, so the agent lists the program's descendants while the
// program is alive. An orphan that was never listed is recognized by its session or process group.
//
// Threads: one.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "os/platform/process_table.hpp"

namespace dexlock {

class ProgramChildren {
 public:
  explicit ProgramChildren(pid_t program);

  // Lists the descendants again if that is due, and returns the boot time of the next call.
  std::chrono::nanoseconds track();

  // Returns the start time of a process that began with the latest listing of track().
  [[nodiscard]] std::uint64_t tracked_at() const { return tracked_at_; }

  struct Running {
    std::vector<ProcessStat> listed;
    std::vector<ProcessStat> orphans;  // It is unknown which descendants have started these.
  };
  // Returns the descendants other than agents, or nothing if they cannot be known. While the
  // program is alive, it finds only orphans with a start time of at least `since`.
  [[nodiscard]] std::optional<Running> running(std::uint64_t since);
  // Returns true if the process has left the program's session.
  [[nodiscard]] bool is_daemon(const ProcessStat& process) const;
  // Returns true if the program is gone, or if the kernel has begun to end it.
  [[nodiscard]] bool is_program_ending() const;

 private:
  bool list();
  [[nodiscard]] bool is_recent_orphan(const ProcessStat& process) const;

  [[nodiscard]] std::vector<ProcessStat> orphans_of_group(std::uint64_t since) const;

  std::optional<ProcessStat> program_;
  pid_t group_ = -1;
  std::string executable_;
  std::uint64_t tracked_at_ = 0;
  bool is_program_unknown_ = false;
  std::vector<ProcessStat> listed_;
  std::uint64_t listed_at_ = 0;  // This has the unit of a start time.
  std::chrono::nanoseconds due_{};
};

}  // namespace dexlock
