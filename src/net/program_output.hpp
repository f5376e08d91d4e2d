// Runs a helper program, such as a credential plugin, and collects its output.
//
// The program's process group is killed if the program fails, or if this process ends first. A
// program that has succeeded keeps its children.
//
// A program that hangs is killed after a minute, with the error no_quorum. In case it was only
// slow, each such timeout gives later programs another minute, up to five.
//
// Threads: any. The call blocks.
#pragma once

#include <string>
#include <vector>

#include "dexlock/error.hpp"

namespace dexlock {

// `settings` are additional NAME=VALUE variables. The program has no terminal and no input. An
// error quotes its standard error, and never its standard output.
[[nodiscard]] Result<std::string> program_output(const std::vector<std::string>& words,
                                                 const std::vector<std::string>& settings);

}  // namespace dexlock
