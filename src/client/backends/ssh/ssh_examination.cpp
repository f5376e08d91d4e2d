#include "client/backends/ssh/ssh_examination.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <cstdlib>

#include "client/backends/ssh/ssh_command.hpp"

namespace dexlock {
Diagnosis examine_ssh() {
  const char* given = std::getenv("DEXLOCK_SSH");
  const std::string program = ssh_program().front();
  if (find_ssh_program(program).empty()) {
    return {.grade = Grade::fail,
            .check = "ssh",
            .text = program + " was not found or is not executable",
            .remedy = given == nullptr ? "install the OpenSSH client"
                                       : "correct the environment variable DEXLOCK_SSH"};
  }
  const char* agent = std::getenv("SSH_AUTH_SOCK");
  const bool has_agent = agent != nullptr && *agent != '\0';
  if (has_agent && ::access(agent, R_OK | W_OK) != 0) {
    return {.grade = Grade::warn,
            .check = "ssh",
            .text = fmt::format("SSH_AUTH_SOCK points to {}, which is not accessible", agent),
            .remedy =
                "restart ssh-agent or unset SSH_AUTH_SOCK (key files without a passphrase need "
                "no agent)"};
  }
  return {.check = "ssh",
          .text = fmt::format("{} is installed, and {}", program,
                              has_agent ? "an SSH agent is available" : "no SSH agent is in use")};
}

}  // namespace dexlock
