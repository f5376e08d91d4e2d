#include "cli/agent/program_children.hpp"

#include <unistd.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "os/platform/clock.hpp"
#include "os/platform/process_reads.hpp"
#include "os/platform/spare_descriptors.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kListingPeriod{250};

// Each worker thread of a program has an agent of its own. Neither it nor its ssh clients are work.
bool is_agent(const ProcessStat& process) {
  if (process.command != "dex-lock") {
    return false;
  }
  const std::string arguments = read_arguments(process.pid);
  const char* const second =
      arguments.c_str() + std::min(arguments.find('\0') + 1, arguments.size());
  return std::string_view(second) == "agent";
}

bool is_still_running(const ProcessStat& earlier) {
  const auto now = read_process_stat(earlier.pid);
  return now && now->start == earlier.start && !has_ended(*now);
}

}  // namespace

ProgramChildren::ProgramChildren(pid_t program) {
  // Without the reserve, a failed search only makes the locks expire instead of being released.
  static_cast<void>(reserve_descriptors(1));
  const ReadFailures failures;
  program_ = read_process_stat(program);
  listed_at_ = program_ ? program_->start : 0;
  is_program_unknown_ = failures.any();
}

std::chrono::nanoseconds ProgramChildren::track() {
  if (boot_time() >= due_) {
    list();
    due_ = boot_time() + kListingPeriod;
  }
  return due_;
}

void ProgramChildren::list() {
  const ReadFailures failures;
  const std::uint64_t began = current_start_time();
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
  if (!failures.any()) {
    listed_ = std::move(found);
    listed_at_ = began;
  }
}

// The agent has been given the same new parent as the program's other children.
bool ProgramChildren::is_recent_orphan(const ProcessStat& process) const {
  return program_ && process.parent == ::getppid() && process.session == program_->session &&
         process.start >= listed_at_ && process.pid != ::getpid() && !has_ended(process);
}

bool ProgramChildren::any_running() {
  const ReadFailures failures;
  list();
  return std::ranges::any_of(listed_,
                             [](const ProcessStat& process) {
                               return is_still_running(process) && !is_agent(process);
                             }) ||
         std::ranges::any_of(all_processes(),
                             [this](const ProcessStat& process) {
                               return is_recent_orphan(process) && process.pid != program_->pid &&
                                      !is_agent(process);
                             }) ||
         failures.any() || is_program_unknown_;
}

}  // namespace dexlock
