// Writes the pages of docs/reference/commands. These functions are pure.
#pragma once

#include <span>
#include <string>

#include "cli/args/command_text.hpp"

namespace dexlock {

[[nodiscard]] std::string markdown_page(const CommandText& command);

// The index links to the page of each command as WORD.md.
[[nodiscard]] std::string markdown_index(std::span<const CommandText> all);

}  // namespace dexlock
