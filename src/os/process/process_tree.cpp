#include "os/process/process_tree.hpp"

#include <unistd.h>

#include <algorithm>
#include <map>
#include <string>

#include "os/process/process_handle.hpp"

namespace dexlock {
namespace {

std::map<pid_t, std::vector<ProcessStat>> all_by_parent() {
  std::map<pid_t, std::vector<ProcessStat>> found;
  for (ProcessStat& stat : all_processes()) {
    found[stat.parent].push_back(std::move(stat));
  }
  return found;
}

void add_members(const Cgroup* group, std::vector<ProcessStat>& below) {
  for (const pid_t member : group != nullptr ? group->processes() : std::vector<pid_t>{}) {
    const auto stat = read_process_stat(member);
    if (stat && !has_ended(*stat) &&
        std::ranges::find(below, member, &ProcessStat::pid) == below.end()) {
      below.push_back(*stat);
    }
  }
}

}  // namespace

std::vector<ProcessStat> processes_below(pid_t root, const Cgroup* group,
                                         const std::function<std::set<pid_t>()>& to_spare) {
  const auto all = all_by_parent();
  const std::set<pid_t> spared = to_spare ? to_spare() : std::set<pid_t>{};
  std::vector<ProcessStat> below;
  std::vector<pid_t> parents{root};
  while (!parents.empty()) {
    const auto children = all.find(parents.back());
    parents.pop_back();
    if (children == all.end()) {
      continue;
    }
    for (const ProcessStat& child : children->second) {
      if (child.parent == root && spared.contains(child.pid)) {
        continue;
      }
      parents.push_back(child.pid);
      if (!has_ended(child)) {
        below.push_back(child);
      }
    }
  }
  add_members(group, below);
  return below;
}

std::vector<ProcessStat> survivors_below(pid_t root, const Cgroup* group) {
  auto below = live_descendants(root);
  if (!below) {
    return processes_below(root, group);
  }
  add_members(group, *below);
  return std::move(*below);
}

std::vector<ProcessStat> traceable_processes(pid_t root, pid_t process_group,
                                             const std::string& mark) {
  const ProcessStat own = read_own_stat().value_or(ProcessStat{});
  const auto is_work = [&](const ProcessStat& process) {
    return process.pid != ::getpid() && process.pid != root &&
           ((root != 0 && process.parent == root) ||
            (process_group != 0 && process.session == own.session &&
             ::getpgid(process.pid) == process_group) ||
            was_started_with(process.pid, mark));
  };
  std::vector<ProcessStat> all = all_processes();
  auto rest = std::partition(all.begin(), all.end(), is_work);
  for (auto parent = all.begin(); parent != rest; ++parent) {
    rest = std::partition(rest, all.end(), [pid = parent->pid](const ProcessStat& process) {
      return process.parent == pid;
    });
  }
  all.erase(rest, all.end());
  std::erase_if(all, has_ended);
  return all;
}

void signal_each(const std::vector<ProcessStat>& processes, int signal) {
  for (const ProcessStat& process : processes) {
    ProcessHandle(process).signal(signal);
  }
}

}  // namespace dexlock
