// Runs a helper program, such as a credential plugin, and collects its output.
//
// Threads: any; the call blocks for at most a minute.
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
