// Explains why an SSH server is refused. The tests behind it are in
// src/client/backends/ssh/shell/tools.sh.
//
// Threads: pure functions.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace dexlock {

// Returns the cause and the remedy for a reason that the shell program has reported.
[[nodiscard]] std::string explain_refused_tools(std::string_view reason);

// Returns the message for the reply `! unsafe REASON`, and nothing for any other reply.
[[nodiscard]] std::optional<std::string> refusal_in_reply(std::string_view result);

}  // namespace dexlock
