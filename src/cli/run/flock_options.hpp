// Explains options of flock(1) that were left in a command line that now uses `dex-lock run`.
//
// Threads: any.
#pragma once

#include <optional>
#include <span>
#include <string>

namespace CLI {
class App;
}

namespace dexlock {

// Returns a message about the first such option among `arguments`. The search stops at the command.
[[nodiscard]] std::optional<std::string> explain_flock_option(
    const CLI::App& app, std::span<const std::string> arguments);

}  // namespace dexlock
