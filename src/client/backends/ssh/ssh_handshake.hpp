// Interprets the handshake of an SSH server, which comes from the shell program or from dex-lock.
//
// Threads: pure functions.
#pragma once

#include <string>

#include "client/backends/native/told_greeting.hpp"

namespace dexlock {

[[nodiscard]] LinkGreeting ssh_handshake(const Greeting& greeting);
[[nodiscard]] Error ssh_handshake_error(const std::string& shown, const GreetingTrouble& trouble);

// A store that only older clients use, in the directory `other` beside `root`; `both`: there is
// something in `root`, too.
[[nodiscard]] Error told_other_store(const std::string& shown, bool both, const std::string& other,
                                     const std::string& root);

}  // namespace dexlock
