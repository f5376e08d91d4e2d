#include "client/host/forked_script.hpp"

#include <string>
#include <string_view>
#include <vector>

#include "os/platform/open_files.hpp"

namespace dexlock {
namespace {

// bash reads its script from the highest free descriptor below 256 or the limit on open files, and
// closes it in every subshell. The descriptors that it saves during a redirection start at 10.
constexpr int kBashScriptDescriptorMin = 48;

bool is_script_of_bash(const ProcessStat& fork) {
  const auto files = private_input_files(fork.pid);
  return files && !files->empty() && files->back().descriptor >= kBashScriptDescriptorMin;
}

bool is_ksh_name(std::string_view path) {
  std::string_view name = path.substr(path.find_last_of('/') + 1);
  name.remove_prefix(name.starts_with('-') ? 1 : 0);
  return name.starts_with("ksh") || name.starts_with("rksh");
}

// ksh93 reads its script from the first descriptor above those that the script can name.
std::string ksh_script_file(pid_t pid) {
  constexpr int kKshScriptDescriptorMin = 10;
  for (const InputFile& file : private_input_files(pid).value_or(std::vector<InputFile>())) {
    if (file.descriptor >= kKshScriptDescriptorMin) {
      return file.path;
    }
  }
  return "";
}

// ksh93 overwrites its arguments with those of the script, and its subshells inherit them. The new
// text is cut to the length of the old one, so another script may differ only in its open file. A
// second instance of the same script looks exactly like a subshell.
bool is_script_of_ksh(const ProcessStat& fork, const Program& program) {
  const std::string_view first = program.arguments.empty() ? "sh" : program.arguments[0].c_str();
  if (is_ksh_name(first) || first == "sh" || first == "-sh" || first.ends_with("/sh")) {
    return false;
  }
  if (read_arguments(fork.pid) != read_arguments(fork.parent)) {
    return true;
  }
  const std::string own = ksh_script_file(fork.pid);
  const std::string inherited = ksh_script_file(fork.parent);
  return !own.empty() && !inherited.empty() && own != inherited;
}

}  // namespace

bool is_forked_script(const ProcessStat& fork, const Program& program) {
  std::string shell = program.executable.value_or(program.command);
  if (!program.executable && !program.arguments.empty() && !shell.contains("ksh")) {
    shell = program.arguments.front();  // The command of a script with #! is the script's name.
  }
  shell.erase(0, shell.find_last_of('/') + 1);
  if (shell.contains("bash")) {
    return is_script_of_bash(fork);
  }
  return is_ksh_name(shell) && is_script_of_ksh(fork, program);
}

}  // namespace dexlock
