// What `--help` prints.
//
// Threads: pure functions.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "cli/args/command_text.hpp"

namespace dexlock {

[[nodiscard]] std::string help_text(const CommandText& command);

// Returns the text of `dex-lock --help`, which fits on a screen of 24 lines and 80 columns.
[[nodiscard]] std::string short_overview_text(std::span<const Command> commands);

// Returns the text of `dex-lock --help --all`: the commands by purpose, and the exit statuses.
[[nodiscard]] std::string overview_text(std::span<const CommandText> commands);

// `[OPTION]... NAME [COMMAND]...`
[[nodiscard]] std::string arguments_text(const CommandText& command);

// `-v, --verbose`, `--wait SECONDS`
[[nodiscard]] std::string option_usage(const OptionText& option);

// Its text with what it is without it, and which values there are.
[[nodiscard]] std::string option_meaning(const OptionText& option);

}  // namespace dexlock
