#include "client/host/forked_script.hpp"

#include <string>

#include "os/platform/open_files.hpp"

namespace dexlock {
namespace {

// bash reads its script from the highest free descriptor below 256 or the limit on open files, and
// closes it in every subshell. The descriptors that it saves during a redirection start at 10.
constexpr int kBashScriptDescriptorMin = 48;

ForkKind kind_of_bash_fork(const ProcessStat& fork) {
  const auto files = private_input_files(fork.pid);
  if (!files) {
    return ForkKind::unknown;
  }
  return !files->empty() && files->back().descriptor >= kBashScriptDescriptorMin
             ? ForkKind::script
             : ForkKind::subshell;
}

// ksh93 overwrites its arguments with those of the script, and its subshells inherit them. The new
// text is cut to the length of the old one, so a script that another starts may look the same. Its
// first open file then differs.
bool is_ksh_script(const ProcessStat& fork, const Program& program) {
  const auto parent = read_process_stat(fork.parent);
  if (!parent || parent->command != program.command) {
    return false;  // The shell that forked has exited or called exec.
  }
  if (read_arguments(fork.pid) != read_arguments(parent->pid)) {
    return true;
  }
  const auto own = private_input_files(fork.pid);
  const auto inherited = private_input_files(parent->pid);
  return (parent->flags & kForkedWithoutExec) != 0 && own && inherited && !own->empty() &&
         !inherited->empty() && own->front().path != inherited->front().path;
}

}  // namespace

ForkKind kind_of_fork(const ProcessStat& fork, const Program& program) {
  std::string shell = program.executable.value_or(program.command);
  if (!program.executable && !program.arguments.empty() && !shell.contains("ksh")) {
    shell = program.arguments.front();  // The command of a script with #! is the script's name.
  }
  shell.erase(0, shell.find_last_of('/') + 1);
  if (shell.contains("bash")) {
    return kind_of_bash_fork(fork);
  }
  const bool is_ksh93 = shell.starts_with("ksh") || shell.starts_with("rksh");
  return is_ksh93 && is_ksh_script(fork, program) ? ForkKind::script : ForkKind::subshell;
}

}  // namespace dexlock
