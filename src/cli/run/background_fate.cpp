#include "cli/run/background_fate.hpp"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

#include "client/host/program_role.hpp"
#include "os/platform/process_table.hpp"

namespace dexlock {
namespace {

constexpr auto kServiceManagers = std::to_array<std::string_view>({"systemd", "launchd"});
constexpr auto kScriptShells =
    std::to_array<std::string_view>({"ash", "bash", "busybox", "dash", "ksh", "sh", "zsh"});

bool is_script_shell(const Program& program) {
  return role_of(program) == ProgramRole::ordinary &&
         std::ranges::count(kScriptShells, program.executable.value_or(program.command)) > 0;
}

// The arguments of a small init or a wrapper end with those of its child, whatever its name is.
bool only_runs_child(pid_t pid, const Program& program, pid_t child) {
  if (is_script_shell(program)) {
    return ends_with(program, "--min-hold");
  }
  const std::string own = read_arguments(pid);
  const std::string command = read_arguments(child);
  return role_of(program) == ProgramRole::wrapper ||
         (!command.empty() && own.size() > command.size() && own.ends_with(command));
}

// An entry point that replaces itself with exec no longer has the arguments that its init gave it.
bool is_container_init(pid_t pid, const Program& program) {
  const std::string name = program.executable.value_or(program.command);
  return pid == 1 && (name.starts_with("tini") || name == "catatonit" || name == "docker-init" ||
                      name == "dumb-init" || name == "podman-init");
}

}  // namespace

BackgroundFate background_fate(pid_t run) {
  BackgroundFate fate = BackgroundFate::killed;
  for (auto child = read_process_stat(run); child;) {
    if (child->pid == 1) {
      return fate;
    }
    const auto parent = child->parent > 0 ? read_process_stat(child->parent) : std::nullopt;
    if (!parent) {
      break;
    }
    const Program program = read_program(parent->pid, parent->command);
    if (std::ranges::count(kServiceManagers, program.command) > 0 ||
        is_container_init(parent->pid, program)) {
      return fate;
    }
    if (!only_runs_child(parent->pid, program, child->pid)) {
      if (!is_script_shell(program)) {
        break;  // A program such as cron or sshd keeps running.
      }
      fate = BackgroundFate::ends_with_caller;
    }
    child = parent;
  }
  return BackgroundFate::survives;
}

}  // namespace dexlock
