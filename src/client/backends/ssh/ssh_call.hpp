// Everything that is needed to log in to one SSH server and start its store. The keeper can use
// this in the place of the command that has made it.
//
// Threads: a plain value.
#pragma once

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

#include "client/backends/ssh/shell/store_text.hpp"
#include "client/backends/ssh/ssh_command.hpp"

namespace dexlock {

struct SshCall {
  SshTarget target;
  std::vector<std::string> options;
  StoreStart store;  // Each login adds its own `unique`.
  ProcessPlace place{};
  std::string ledger{};                  // See LoginLedger. It is empty without a state directory.
  std::vector<std::string> keys{};       // See key_files().
  std::string credentials{};             // See PendingLogin.
  std::chrono::seconds connect_limit{};  // The budget extends this for a slow server.
  std::chrono::seconds silence_limit{};

  // Returns ssh's arguments for a login that waits this long for the server.
  // Requires: ssh_argv() accepts the target and the options.
  [[nodiscard]] std::vector<std::string> argv(std::chrono::seconds limit) const {
    return *ssh_argv(target, options, bootstrap_command(), limit, std::max(silence_limit, limit));
  }
};

}  // namespace dexlock
