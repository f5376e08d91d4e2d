#include "cli/agent/program_children.hpp"

#include <unistd.h>

#include <algorithm>
#include <iterator>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "os/platform/clock.hpp"
#include "os/platform/process_reads.hpp"
#include "os/platform/spare_descriptors.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kListingPeriod{250};
constexpr std::uint64_t kExitingFlag = 0x4;  // Linux sets it before it closes the files.

// Each worker thread of a program has an agent of its own. Neither it nor its ssh clients are work.
bool is_agent(const ProcessStat& process) {
  static const std::string kOwnName = read_own_stat().value_or(ProcessStat()).command;
  if (process.command != "dex-lock" && process.command != kOwnName) {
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

bool is_ending(const ProcessStat& now, const ProcessStat& earlier) {
  return now.start != earlier.start || has_ended(now) || (now.flags & kExitingFlag) != 0;
}

}  // namespace

ProgramChildren::ProgramChildren(pid_t program) {
  // Without the reserve, a failed search only makes the locks expire instead of being released.
  static_cast<void>(reserve_descriptors(1));
  const ReadFailures failures;
  program_ = read_process_stat(program);
  listed_at_ = program_ ? program_->start : 0;
  executable_ = executable_of(program);
  is_program_unknown_ = failures.any();
}

std::chrono::nanoseconds ProgramChildren::track() {
  if (boot_time() >= due_) {
    list();
    tracked_at_ = listed_at_;
    due_ = boot_time() + kListingPeriod;
  }
  return due_;
}

// Returns true if the new list is complete.
bool ProgramChildren::list() {
  const ReadFailures failures;
  const std::uint64_t began = current_start_time();
  auto pending = program_ ? children_of(program_->pid) : std::nullopt;
  if (!pending) {
    return false;
  }
  // A process stays on the list after its parent has exited.
  for (const ProcessStat& earlier : listed_) {
    if (is_still_running(earlier)) {
      pending->push_back(earlier.pid);
    }
  }
  std::set<pid_t> seen{::getpid()};
  std::vector<ProcessStat> found;
  while (!pending->empty()) {
    const pid_t pid = pending->back();
    pending->pop_back();
    auto process = seen.insert(pid).second ? read_process_stat(pid) : std::nullopt;
    if (process && !is_agent(*process)) {
      const auto children = children_of(pid).value_or(std::vector<pid_t>{});
      pending->insert(pending->end(), children.begin(), children.end());
      found.push_back(std::move(*process));
    }
  }
  // The list is incomplete if the program died meanwhile. It may have a new session by now.
  const auto program = read_process_stat(program_->pid);
  if (!program || is_ending(*program, *program_) || failures.any()) {
    return false;
  }
  program_ = program;
  group_ = ::getpgid(program->pid);
  listed_ = std::move(found);
  listed_at_ = began;
  return true;
}

// The agent has been given the same new parent as the program's other children.
bool ProgramChildren::is_recent_orphan(const ProcessStat& process) const {
  return program_ && process.parent == ::getppid() && process.start >= listed_at_ &&
         process.pid != ::getpid() && process.pid != program_->pid &&
         (!is_daemon(process) ||
          std::ranges::find(listed_, process.session, &ProcessStat::session) != listed_.end());
}

// Orphans go to process 1 or to another ancestor, and keep their process group. The program's
// siblings may have that group too, as the workers of a web server do.
std::vector<ProcessStat> ProgramChildren::orphans_of_group(std::uint64_t since) const {
  std::set<pid_t> adopters{1};
  for (auto next = program_;
       next && next->parent > 1 && (next = read_process_stat(next->parent));) {
    if (::getpgid(next->pid) != group_) {
      adopters.insert(next->pid);
    }
  }
  adopters.erase(program_->pid);
  std::vector<ProcessStat> found;
  for (const pid_t adopter : adopters) {
    for (const pid_t pid : children_of(adopter).value_or(std::vector<pid_t>{})) {
      const bool is_candidate = ::getpgid(pid) == group_ && pid != program_->pid;
      const auto process = is_candidate ? read_process_stat(pid) : std::nullopt;
      if (process && process->start >= since && process->start > program_->start &&
          (adopter != program_->parent || executable_of(pid) != executable_)) {
        found.push_back(*process);
      }
    }
  }
  return found;
}

std::optional<ProgramChildren::Running> ProgramChildren::running(std::uint64_t since) {
  const ReadFailures failures;
  const bool is_complete = list();
  Running found{.listed = {}, .orphans = {}};
  std::ranges::copy_if(listed_, std::back_inserter(found.listed), is_still_running);
  if (group_ > 0) {
    found.orphans = orphans_of_group(since);
  }
  if (!is_complete) {
    std::ranges::copy_if(all_processes(), std::back_inserter(found.orphans),
                         [this](const auto& process) { return is_recent_orphan(process); });
  }
  std::erase_if(found.listed, is_agent);
  std::erase_if(found.orphans, [](const auto& one) { return has_ended(one) || is_agent(one); });
  return failures.any() || is_program_unknown_ ? std::nullopt : std::optional(std::move(found));
}

bool ProgramChildren::is_daemon(const ProcessStat& process) const {
  return program_ && process.session != program_->session;
}

bool ProgramChildren::is_program_ending() const {
  const auto now = program_ ? read_process_stat(program_->pid) : std::nullopt;
  return program_ && (!now || is_ending(*now, *program_));
}

}  // namespace dexlock
