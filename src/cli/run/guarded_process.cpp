#include "cli/run/guarded_process.hpp"

#include <poll.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "cli/run/rules/stop_deadline.hpp"
#include "cli/run/terminal.hpp"
#include "cli/text/complain.hpp"
#include "os/platform/process_reads.hpp"
#include "os/platform/processes.hpp"
#include "os/process/process_tree.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::milliseconds kAtOnce{0};

// Of a command whose sentinel is dead: what is this process's now, among others.
std::vector<ProcessStat> orphans_of(const std::string& mark, const Cgroup* group) {
  std::vector<ProcessStat> left = processes_below(::getpid(), group);
  const auto members = group != nullptr ? group->processes() : std::vector<pid_t>{};
  std::erase_if(left, [&](const ProcessStat& process) {
    return !was_started_with(process.pid, mark) &&
           std::ranges::find(members, process.pid) == members.end();
  });
  return left;
}

// The sentinel was killed before it could tell whether it had started the command. That ends with
// it; what it has started meanwhile ends here.
void end_orphans(const Sentinel& sentinel, const Sentinel::Program& program,
                 std::chrono::nanoseconds deadline) {
  while (boot_time() < deadline) {
    const ReadFailures failures;
    const auto left = sentinel.mark().empty() ? orphans_of(program.settings.front(), program.group)
                                              : traceable_processes(0, 0, sentinel.mark());
    if (left.empty() && !failures.any()) {
      return;
    }
    signal_each(left, SIGKILL);
    ::poll(nullptr, 0, kKillPollMs);
  }
}

// A sentinel that has not replied in time may have started the command all the same. It is stopped
// first, so that it starts nothing later, and killed last, so that it still adopts orphans.
void end_unresponsive(Sentinel& sentinel, const Cgroup* group) {
  constexpr std::chrono::seconds kLimit{5};  // A process of another user cannot be killed.
  ::kill(sentinel.pid(), SIGSTOP);
  for (const auto limit = boot_time() + kLimit; boot_time() < limit;) {
    const ReadFailures failures;
    const auto left = sentinel.mark().empty()
                          ? processes_below(sentinel.pid(), group)
                          : traceable_processes(sentinel.pid(), 0, sentinel.mark());
    if (left.empty() && !failures.any()) {
      break;
    }
    signal_each(left, SIGKILL);
    ::poll(nullptr, 0, kKillPollMs);
  }
  sentinel.kill();
}

// Why a dead sentinel starts nothing.
bool is_end_of_sentinel(int error) { return error == EPIPE || error == ECONNRESET; }

}  // namespace

std::expected<GuardedProcess, GuardedProcess::NotRun> GuardedProcess::start(
    Sentinel& sentinel, const Sentinel::Program& program, Instant deadline) {
  if (!adopt_orphans()) {  // to adopt what a killed sentinel leaves behind
    return std::unexpected(NotRun{errno});
  }
  const bool foreground = in_foreground();
  sentinel.start(program, foreground, deadline);
  const auto patience =
      std::chrono::ceil<std::chrono::milliseconds>(time_to_deadline(deadline, now()));
  const auto news = sentinel.next(std::max(patience, std::chrono::milliseconds(1)));
  if (news && news->kind == Sentinel::News::Kind::started) {
    return GuardedProcess(sentinel, program, news->pid, foreground);
  }
  if (foreground) {
    set_foreground(::getpgrp());
  }
  if (!news) {
    end_unresponsive(sentinel, program.group);
    return std::unexpected(NotRun{ETIME});
  }
  if (news->kind != Sentinel::News::Kind::not_run || is_end_of_sentinel(news->value)) {
    end_orphans(sentinel, program, deadline.boot);
    return std::unexpected(NotRun{ECHILD});
  }
  return std::unexpected(NotRun{news->value});
}

// Below the sentinel all is the command's. Once that is dead, so is the command.
std::vector<ProcessStat> GuardedProcess::all() const {
  if (!sentinel_.mark().empty()) {
    return traceable_processes(sentinel_.alive() ? sentinel_.pid() : 0, pid_, sentinel_.mark());
  }
  if (sentinel_.alive()) {
    return processes_below(sentinel_.pid(), group_);
  }
  return orphans_of(mark_, group_);
}

// Searching all processes of a busy machine can take longer than the time after SIGKILL.
std::vector<ProcessStat> GuardedProcess::survivors() const {
  const bool has_reaper = sentinel_.mark().empty() && sentinel_.alive();
  return has_reaper ? survivors_below(sentinel_.pid(), group_) : all();
}

void GuardedProcess::signal_all(int signal) {
  if (signal == SIGKILL && group_ != nullptr) {
    group_->kill();
  }
  if (signal == SIGKILL && !reap()) {
    ::kill(-pid_, SIGKILL);
  }
  // SIGKILL is repeated until nothing is left, and any other signal is sent only once.
  std::vector<ProcessStat> left = signal == SIGKILL ? survivors() : all();
  const bool whole_group = !reap();  // later its number may be that of a stranger's group
  if (whole_group) {
    ::kill(-pid_, signal);
    std::erase_if(left, [&](const ProcessStat& process) { return ::getpgid(process.pid) == pid_; });
  }
  signal_each(left, signal);
  if (whole_group) {
    ::kill(-pid_, SIGCONT);  // a stopped process acts on no signal
  }
  signal_each(left, SIGCONT);
}

void GuardedProcess::signal_command(int signal) {
  if (!reap()) {
    ::kill(pid_, signal);
    ::kill(pid_, SIGCONT);
  }
}

// The command starts in the session of `run`.
std::vector<ProcessStat> GuardedProcess::workers() const {
  std::vector<ProcessStat> left = all();
  std::erase_if(left, [session = ::getsid(0)](const ProcessStat& process) {
    return process.session != session;
  });
  return left;
}

void GuardedProcess::signal_workers(int signal) const {
  const std::vector<ProcessStat> left = workers();
  signal_each(left, signal);
  signal_each(left, SIGCONT);
}

bool GuardedProcess::has_workers() const {
  // /proc may hide some members of the control group.
  const auto members = group_ != nullptr ? group_->processes() : std::vector<pid_t>{};
  if (std::ranges::any_of(members, [](pid_t pid) { return ::getsid(pid) == ::getsid(0); })) {
    return true;
  }
  // A search can miss a worker whose parent exits meanwhile, so an empty one is repeated.
  for (int search = 0; search < 2; ++search) {
    if (!workers().empty()) {
      return true;
    }
  }
  return false;
}

bool GuardedProcess::reap() {
  while (!ended()) {
    const auto news = sentinel_.next(kAtOnce);
    if (!news) {
      break;
    }
    if (news->kind == Sentinel::News::Kind::stopped) {
      // SIGSTOP is no key that somebody pressed at a shell. Whoever sent it may have stopped us as
      // well, and may let the command go on after us: it must not run while we are stopped.
      report_.was_suspended = news->value != SIGSTOP;
    } else if (news->kind == Sentinel::News::Kind::ended) {
      const int status = news->value;
      report_ = {.has_ended = true,
                 .status = WIFSIGNALED(status) ? Termination{.signal = WTERMSIG(status)}
                                               : Termination{.code = WEXITSTATUS(status)},
                 .ended_at = news->at,
                 .was_overdue = news->overdue,
                 .left_processes = news->left_processes,
                 .sentinel_died = !sentinel_.alive()};
    }
    has_new_report_ = true;
  }
  return ended();
}

ProgramReport GuardedProcess::take_report() {
  reap();
  const ProgramReport report = report_;
  report_.was_suspended = has_new_report_ = false;
  return report;
}

bool GuardedProcess::anything_left(bool only_workers) {
  const ReadFailures failures;
  // /proc may hide some members of the control group.
  bool found = !survivors().empty() || (group_ != nullptr && !group_->processes().empty());
  // If the sentinel has died since the command exited, that search may have missed its orphans.
  if (ended() && sentinel_.alive() && sentinel_.next(kAtOnce) && !sentinel_.alive()) {
    report_.sentinel_died = has_new_report_ = true;
    found = found || !survivors().empty();
  }
  found = found && (!only_workers || report_.sentinel_died || has_workers());
  if (failures.any() && !std::exchange(has_reported_read_failure_, true)) {
    complain_at_once("cannot check whether the command has stopped: " + ReadFailures::reason() +
                     "; dex-lock keeps trying, and does not release the lock until then");
  }
  return found || failures.any();
}

void GuardedProcess::give_terminal() const {
  if (foreground_) {
    set_foreground(pid_);
  }
}

void GuardedProcess::take_terminal() const {
  if (foreground_) {
    set_foreground(::getpgrp());
  }
}

}  // namespace dexlock
