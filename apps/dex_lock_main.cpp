#include <csignal>
#include <cstdio>
#include <exception>
#include <string_view>

#include "cli/acceptor_command.hpp"
#include "cli/command_line.hpp"
#include "cli/text/standard_streams.hpp"
#include "dexlock/exit_status.hpp"

int main(int argc, char** argv) {
  if (!dexlock::occupy_standard_streams()) {
    return static_cast<int>(dexlock::ExitStatus::failed);
  }
  std::signal(SIGCHLD, SIG_DFL);  // a caller may ignore it: then no end of a child is told
  try {
    if (argc == 4 && std::string_view(argv[1]) == "acceptor" &&
        std::string_view(argv[2]) == "--stdio") {
      return dexlock::acceptor_command(argv[3]);
    }
    return dexlock::run_command_line(argc, argv);
  } catch (const std::exception& error) {
    std::fprintf(stderr, "dex-lock: %s\n", error.what());
    return static_cast<int>(dexlock::ExitStatus::failed);
  }
}
