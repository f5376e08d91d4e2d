// Finds the programs and files that a one-line shell command needs, as far as its text shows them.
//
// Threads: any.      Never does: run the command, read a file.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace dexlock {

struct CommandNeeds {
  std::vector<std::string> programs;  // These include the shell's builtins.
  std::vector<std::string> files;     // These are passed to an interpreter or to sudo.
  std::vector<std::string> outputs;   // These are the targets of redirections.
  bool is_complete = true;            // This is false if a program is known only at run time.
};

[[nodiscard]] CommandNeeds command_needs(std::string_view command);

}  // namespace dexlock
