#include "failover/package_tree.hpp"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "os/own_helpers.hpp"
#include "os/platform/processes.hpp"
#include "os/platform/spare_descriptors.hpp"
#include "os/process/process_tree.hpp"
#include "os/small_file.hpp"

namespace dexlock {

PackageTree PackageTree::make() {
  adopt_orphans();
  const auto own = read_own_stat();
  return {
      "DEXLOCK_GUARD=" + std::to_string(::getpid()) + '.' + std::to_string(own ? own->start : 0),
      Cgroup::make(), ::getpid()};
}

PackageTree PackageTree::left_by(std::string mark, std::string group,
                                 std::vector<ProcessStat> heads) {
  return {std::move(mark),
          group.empty() ? std::nullopt : std::optional(Cgroup::at(std::move(group))), 0,
          std::move(heads)};
}

std::vector<ProcessStat> PackageTree::processes() const {
  if (root_ != 0) {
    return processes_below(root_, group(), [] { return OwnHelpers::instance().all(); });
  }
  std::vector<ProcessStat> found = all_processes();
  std::erase_if(found,
                [&](const ProcessStat& process) { return !was_started_with(process.pid, mark_); });
  const auto add = [&](const ProcessStat& one) {
    if (std::ranges::find(found, one.pid, &ProcessStat::pid) == found.end()) {
      found.push_back(one);
    }
  };
  for (const pid_t member : group_ ? group_->processes() : std::vector<pid_t>{}) {
    if (const auto stat = read_process_stat(member)) {
      add(*stat);
    }
  }
  for (const ProcessStat& head : heads_) {
    if (const auto stat = read_process_stat(head.pid); stat && stat->start == head.start) {
      add(*stat);
      std::ranges::for_each(processes_below(head.pid, nullptr), add);
    }
  }
  std::erase_if(found, has_ended);
  return found;
}

bool PackageTree::kill() const {
  const ReadFailures failures;
  const auto left = processes();
  const bool may_run = !left.empty() || failures.any();
  if (may_run) {
    if (group_) {
      group_->kill();
    }
    signal_each(left, SIGKILL);
  }
  return may_run;
}

std::string why_not_killed(const ReadFailures& failures) {
  return failures.any() ? "its processes cannot be listed: " + ReadFailures::reason()
                        : "some of its processes cannot be killed";
}

Result<void> reserve_descriptors_for_stopping() {
  // Starting a command takes nine descriptors, and the rest allows for some that are lost.
  constexpr std::size_t kDescriptors = 12;
  if (!reserve_descriptors(kDescriptors)) {
    return fail(Errc::io,
                std::string("cannot reserve the file descriptors for stopping the package: ") +
                    std::strerror(errno) + "; raise the limit on open files (ulimit -n)");
  }
  return {};
}

}  // namespace dexlock
