// What a server's greeting tells a link, whatever carried it.
//
// Threads: pure functions.
#pragma once

#include <string>

#include "client/engine/link.hpp"
#include "protocol/wire/greeting_line.hpp"

namespace dexlock {

[[nodiscard]] LinkGreeting told_greeting(const Greeting& greeting);

// Fails if the server runs a dex-lock program that does not accept brief requests.
[[nodiscard]] Result<void> check_server_version(const std::string& shown, const Greeting& greeting);

// `shown`: the server, for messages.
[[nodiscard]] Error told_trouble(const std::string& shown, const GreetingTrouble& trouble);

}  // namespace dexlock
