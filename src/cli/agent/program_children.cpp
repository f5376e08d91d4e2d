#include "cli/agent/program_children.hpp"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>
#include <system_error>
#include <utility>

#include "process/process_tree.hpp"
#include "system/boot_time.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kListingPeriod{250};

std::filesystem::path proc_directory(pid_t pid) { return "/proc/" + std::to_string(pid); }

// Each worker thread of a program has an agent of its own. Neither it nor its ssh clients are work.
bool is_agent(const ProcessStat& process) {
  std::ifstream arguments(proc_directory(process.pid) / "cmdline");
  std::string word;
  return process.command == "dex-lock" && std::getline(arguments, word, '\0') &&
         std::getline(arguments, word, '\0') && word == "agent";
}

bool is_still_running(const ProcessStat& earlier) {
  const auto now = read_process_stat(earlier.pid);
  return now && now->start == earlier.start && !has_ended(*now);
}

// Returns nothing if the kernel does not list children.
std::optional<std::vector<pid_t>> children_of(pid_t parent) {
  std::optional<std::vector<pid_t>> children;
  std::error_code error;
  for (std::filesystem::directory_iterator task(proc_directory(parent) / "task", error), end;
       !error && task != end; task.increment(error)) {
    std::ifstream list(task->path() / "children");
    if (list && !children) {
      children.emplace();
    }
    for (pid_t child = 0; children && list >> child;) {
      children->push_back(child);
    }
  }
  return children;
}

}  // namespace

ProgramChildren::ProgramChildren(pid_t program)
    : program_(read_process_stat(program)), listed_at_(program_ ? program_->start : 0) {}

std::chrono::nanoseconds ProgramChildren::track() {
  if (boot_time() >= due_) {
    list();
    due_ = boot_time() + kListingPeriod;
  }
  return due_;
}

void ProgramChildren::list() {
  const auto tick = std::chrono::nanoseconds(std::chrono::seconds(1)) / ::sysconf(_SC_CLK_TCK);
  const auto began = static_cast<std::uint64_t>(boot_time() / tick);
  auto pending = program_ ? children_of(program_->pid) : std::nullopt;
  if (!pending) {
    return;
  }
  std::vector<ProcessStat> found;
  while (!pending->empty()) {
    auto process = read_process_stat(pending->back());
    pending->pop_back();
    if (process && process->pid != ::getpid() && !is_agent(*process)) {
      const auto children = children_of(process->pid).value_or(std::vector<pid_t>{});
      pending->insert(pending->end(), children.begin(), children.end());
      found.push_back(std::move(*process));
    }
  }
  // The list is incomplete if the program died meanwhile. It may have a new session by now.
  const auto program = read_process_stat(program_->pid);
  if (!program || program->start != program_->start || has_ended(*program)) {
    return;
  }
  program_ = program;
  // A process stays on the list after its parent has exited.
  for (ProcessStat& earlier : listed_) {
    if (std::ranges::find(found, earlier.pid, &ProcessStat::pid) == found.end() &&
        is_still_running(earlier)) {
      found.push_back(std::move(earlier));
    }
  }
  listed_ = std::move(found);
  listed_at_ = began;
}

// The agent has been given the same new parent as the program's other children.
bool ProgramChildren::is_recent_orphan(const ProcessStat& process) const {
  return program_ && process.parent == ::getppid() && process.session == program_->session &&
         process.start >= listed_at_ && process.pid != ::getpid() && !has_ended(process);
}

bool ProgramChildren::any_running() {
  list();
  return std::ranges::any_of(listed_,
                             [](const ProcessStat& process) {
                               return is_still_running(process) && !is_agent(process);
                             }) ||
         std::ranges::any_of(all_processes(), [this](const ProcessStat& process) {
           return is_recent_orphan(process) && process.pid != program_->pid && !is_agent(process);
         });
}

}  // namespace dexlock
