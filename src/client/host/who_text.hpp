// Formats and parses a holder's description, "USER@HOST pid N COMMAND". No lock rule reads it.
//
// Threads: any.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace dexlock {

struct WhoParts {
  std::string user;
  std::string host;  // shown up to its first dot
  pid_t pid{};
  std::string command;
};

// Unescaped, cut at the end of a character so that its escaped form has at most kWhoBytesMax bytes.
std::string who_text(const WhoParts& parts);
// The same from the text of parts without a command.
[[nodiscard]] std::string with_command(std::string who, std::string_view command);
// Cuts the text so that its escaped form has at most `bytes_max` bytes. It leaves no partial pid.
[[nodiscard]] std::string shortened_who(std::string who, std::size_t bytes_max);

// Returns nothing unless the text has a complete user and host. The command may be truncated.
[[nodiscard]] std::optional<WhoParts> parse_who(std::string_view who);

// Returns the name of this host up to its first dot.
[[nodiscard]] std::string system_host_name();

// This user and this host.
WhoParts who_here(pid_t pid, std::string command);

}  // namespace dexlock
