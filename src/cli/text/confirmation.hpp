// Asks the operator before a command does something that cannot be undone.
//
// Threads: one.
#pragma once

#include <unistd.h>

#include <iostream>
#include <string>

#include "cli/text/complain.hpp"

namespace dexlock {

// If the answer is not yes, it prints `unchanged`, which says that nothing has happened.
[[nodiscard]] inline bool is_confirmed(const std::string& unchanged) {
  if (::isatty(STDIN_FILENO) == 0) {
    complain("stdin is not a terminal; pass --yes to confirm");
    return false;
  }
  complain("continue? [y/N]");
  std::string answer;
  if (std::getline(std::cin, answer) && (answer == "y" || answer == "Y" || answer == "yes")) {
    return true;
  }
  complain("canceled; " + unchanged);
  return false;
}

}  // namespace dexlock
