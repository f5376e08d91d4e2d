// Finds the descendants of a process. Below a process that adopts orphans, none can escape.
//
// An empty result proves nothing unless a ReadFailures (process_reads.hpp) has seen no failure.
//
// Threads: any.
#pragma once

#include <sys/types.h>

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "os/platform/process_table.hpp"
#include "os/process/cgroup.hpp"

namespace dexlock {

// Those that have not ended, and what else is in `group`, if there is one; not the children
// of `root` that are to spare, nor what is below these: asked for when all have been seen.
[[nodiscard]] std::vector<ProcessStat> processes_below(
    pid_t root, const Cgroup* group, const std::function<std::set<pid_t>()>& to_spare = {});

// A faster processes_below() for callers that repeat it until it is empty. It may miss some
// processes while it finds others. `root` must adopt orphans and have one thread.
[[nodiscard]] std::vector<ProcessStat> survivors_below(pid_t root, const Cgroup* group);

// Finds the work of a command on a system where orphans can escape. It consists of the children of
// `root` (unless that is 0), the members of `process_group` in this session, the processes that
// were started with the setting `mark`, and the descendants of all these.
[[nodiscard]] std::vector<ProcessStat> traceable_processes(pid_t root, pid_t process_group,
                                                           const std::string& mark);

inline constexpr int kKillPollMs = 5;  // while what was killed has not vanished yet

// To each of them, and to nobody who has got its number since.
void signal_each(const std::vector<ProcessStat>& processes, int signal);

}  // namespace dexlock
