#include "client/host/owner.hpp"

#include <fmt/format.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <iterator>
#include <string_view>

#include "base/quoted_text.hpp"
#include "base/try.hpp"
#include "client/host/forked_script.hpp"
#include "client/host/program_role.hpp"
#include "os/platform/machine.hpp"
#include "os/platform/process_table.hpp"

namespace dexlock {
namespace {

// More than any chain of subshells and wrappers; a bound because the chain is read while it
// changes.
constexpr int kAncestorsMax = 1000;
constexpr int kLooksMax = 10;  // at a process that calls exec at the same moment

std::unexpected<Error> no_owner(std::string_view why) {
  return fail(Errc::bad_argument,
              fmt::format("cannot determine the lock owner for this call: {}; set DEXLOCK_OWNER "
                          "(or --owner) to a name that only this job uses, or use dex-lock run",
                          why));
}

std::string process_text(const ProcessStat& process) {
  return fmt::format("process {} {}", process.pid, quoted_text(process.command));
}

// Boot and pid namespace: where and as long as a pid means something.
Result<std::string> realm_text() {
  std::string boot;
  std::ranges::copy_if(machine_boot_id(), std::back_inserter(boot), [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
  });
  if (boot.empty()) {
    return fail(
        Errc::io,
        "cannot read the kernel's boot ID; check that /proc is mounted, or use dex-lock run");
  }
  return boot + "-" + pid_namespace();
}

bool is_same_process(const ProcessStat& a, const ProcessStat& b) {
  return a.pid == b.pid && a.start == b.start;
}

struct Ancestor {
  ProcessStat stat;
  Program program;
  CallPath below{};
};

std::string invisible_text(pid_t pid) {
  const bool is_alive = ::kill(pid, 0) == 0 || errno == EPERM;
  return is_alive ? fmt::format("the calling process {} is hidden in /proc", pid)
                  : "the calling process has exited";
}

// The parent of `child`. Everything is read between two looks at `child` that show the same parent,
// so no process that got the pid of a dead parent can slip in.
Result<Ancestor> parent_of(const ProcessStat& child) {
  for (int look = 0; look < kLooksMax; ++look) {
    const auto parent = read_process_stat(child.parent);
    if (!parent) {
      return no_owner(invisible_text(child.parent));
    }
    Program program = read_program(parent->pid, parent->command);
    const auto parent_again = read_process_stat(child.parent);
    const auto child_again = read_process_stat(child.pid);
    if (!child_again || !is_same_process(*child_again, child) ||
        child_again->parent != child.parent) {
      return no_owner("the calling process has exited");
    }
    if (parent_again && is_same_process(*parent_again, *parent) &&
        parent_again->flags == parent->flags && parent_again->command == parent->command) {
      return Ancestor{.stat = *parent, .program = std::move(program)};
    }
  }
  return no_owner("the parent process keeps changing");
}

// fork copies the session and only setsid changes it, to one's own pid. A child in a session that
// is neither its parent's nor its own was left behind by a process that has ended.
bool is_adopted(const ProcessStat& child, const ProcessStat& parent) {
  return child.session != parent.session && child.session != child.pid;
}

std::string key_of(const ProcessStat& program, const std::string& realm) {
  return fmt::format("pid-{}-{}-{}", realm, program.pid, program.start);
}

Result<Ancestor> calling_program(const std::string& realm, const IsKnownOwner& is_known) {
  auto child = read_own_stat();
  if (!child || child->pid != ::getpid()) {
    return no_owner("/proc does not show this process");
  }
  if (is_known(key_of(*child, realm))) {
    return Ancestor{.stat = *child, .program = {}};
  }
  CallPath path;
  const auto pass = [&path](const ProcessStat& process, bool is_subshell) {
    path.processes.insert(path.processes.begin(), {process.pid, process.start});
    if (is_subshell) {
      path.subshells.insert(path.subshells.begin(), path.processes.front());
    }
  };
  pass(*child, (child->flags & kForkedWithoutExec) != 0);
  for (int depth = 0; depth < kAncestorsMax; ++depth) {
    if (child->parent <= 1) {
      return no_owner(
          child->parent == 1
              ? "the calling process has exited or is PID 1, which starts many unrelated jobs"
              : "the calling process is outside this PID namespace");
    }
    TRY_ASSIGN(auto parent, parent_of(*child));
    const ProcessStat& stat = parent.stat;
    if (is_adopted(*child, stat)) {
      return no_owner(
          fmt::format("the calling process has exited (the parent is now {})", process_text(stat)));
    }
    if ((stat.flags & kKernelThread) != 0) {
      return no_owner("this process was started by the kernel");
    }
    const bool was_started_by_exec = (stat.flags & kForkedWithoutExec) == 0;
    const ProgramRole role = role_of(parent.program);
    if (was_started_by_exec && role == ProgramRole::starter) {
      return no_owner(fmt::format("{} starts many unrelated jobs", process_text(stat)));
    }
    if (was_started_by_exec ? role == ProgramRole::ordinary || is_known(key_of(stat, realm))
                            : is_forked_script(stat, parent.program)) {
      parent.below = std::move(path);
      return parent;
    }
    // A wrapper's own fork, such as the monitor of sudo, is not a job of the script.
    pass(stat, !was_started_by_exec && role != ProgramRole::wrapper);
    child = stat;
  }
  return no_owner(fmt::format("this process has more than {} ancestors", kAncestorsMax));
}

Result<OwnerIdentity> named_owner(const std::string& name, const std::string& realm) {
  const auto is_allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("._:@/+-").contains(c);
  };
  if (name.empty() || name.size() > kOwnerNameBytesMax || !std::ranges::all_of(name, is_allowed)) {
    return fail(Errc::bad_argument,
                fmt::format("invalid owner name {}: use 1 to {} letters, digits and . _ : @ / + - "
                            "in DEXLOCK_OWNER or --owner",
                            quoted_text(name), kOwnerNameBytesMax));
  }
  std::string file_name = name;
  std::ranges::replace(file_name, '/', ',');  // a comma is never in a name, so two stay two
  const pid_t caller = ::getppid();
  const auto stat = read_process_stat(caller);
  const auto program = calling_program(realm, [](const std::string&) { return false; });
  return OwnerIdentity{
      .key = fmt::format("env-{}-{}-{}", realm, ::geteuid(), file_name),
      .shown = fmt::format("owner {}", quoted_text(name)),
      .command = stat ? stat->command : name,
      .pid = caller,
      .began = program ? std::optional(boot_time_of_start(program->stat.start)) : std::nullopt,
      .is_named = true};
}

}  // namespace

Result<OwnerIdentity> find_owner(const std::optional<std::string>& given,
                                 const IsKnownOwner& is_known) {
  TRY_ASSIGN(const auto realm, realm_text());
  if (given) {
    return named_owner(*given, realm);
  }
  TRY_ASSIGN(const auto caller, calling_program(realm, is_known));
  return OwnerIdentity{.key = key_of(caller.stat, realm),
                       .shown = process_text(caller.stat),
                       .command = caller.stat.command,
                       .pid = caller.stat.pid,
                       .began = boot_time_of_start(caller.stat.start),
                       .ends_with_call = (caller.stat.flags & kForkedWithoutExec) == 0 &&
                                         ends_with(caller.program, "get-lock"),
                       .call = caller.below};
}

bool has_ended(const std::string& key, const ProcessView& view) {
  constexpr std::string_view kProgram = "pid-";
  auto mark = key.starts_with(kProgram) ? parse_mark(std::string_view(key).substr(kProgram.size()))
                                        : std::nullopt;
  if (!mark || mark->pid_namespace != pid_namespace()) {
    return false;
  }
  mark->pid_namespace = view.pid_namespace;  // there it has the time namespace with it
  return is_proven_gone(*mark, view);
}

}  // namespace dexlock
