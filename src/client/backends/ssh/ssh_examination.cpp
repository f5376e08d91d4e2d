#include "client/backends/ssh/ssh_examination.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "base/fields.hpp"

namespace dexlock {
namespace {

// As a shell would find it.
bool is_program(const std::string& name) {
  if (name.contains('/')) {
    return ::access(name.c_str(), X_OK) == 0;
  }
  const char* path = std::getenv("PATH");
  const auto directories = split_fields(path == nullptr ? "/usr/bin:/bin" : path, ':', SIZE_MAX);
  return std::ranges::any_of(*directories, [&name](std::string_view directory) {
    const std::string file = (directory.empty() ? "." : std::string(directory)) + '/' + name;
    return ::access(file.c_str(), X_OK) == 0 && !std::filesystem::is_directory(file);
  });
}

}  // namespace

Diagnosis examine_ssh() {
  const char* given = std::getenv("DEXLOCK_SSH");
  std::string_view words = given == nullptr ? "" : given;
  words.remove_prefix(std::min(words.find_first_not_of(" \t\r\n"), words.size()));
  const std::string program(words.empty() ? "ssh"
                                          : words.substr(0, words.find_first_of(" \t\r\n")));
  if (!is_program(program)) {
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
