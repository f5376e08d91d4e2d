// Our configuration files, read in one way whatever they configure.
//
// Editors save text in many ways: a byte-order mark is skipped, CRLF ends a line as LF does, and
// NUL is refused. A line is words between blanks; a # at the start of a word begins a comment;
// between '...' or "..." everything stands for itself. Where a value is the whole line, the same
// holds for the value. What only looks like a blank or a quote is refused by its name.
//
// Never does: wait (a FIFO or device in its place is refused), read more than it is told.
// Threads:    any.
#pragma once

#include <cstddef>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "dexlock/error.hpp"

namespace dexlock {

inline constexpr std::size_t kConfigFileBytesMax = 64 * 1024;
inline constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";

struct ConfigLine {
  std::size_t number = 0;  // from 1
  std::string text;        // without blanks around it; neither blank nor a comment
};

// Why a configuration file cannot be used, with its name: bad_config.
std::unexpected<Error> refuse_config(const std::filesystem::path& file, std::string_view why);
std::unexpected<Error> refuse_config(const std::filesystem::path& file, const ConfigLine& line,
                                     std::string_view why);

// Its bytes. Nothing: there is no such file. bad_config: there is something that cannot be used.
Result<std::optional<std::string>> read_config_file(const std::filesystem::path& path,
                                                    std::size_t bytes_max = kConfigFileBytesMax);

// The rest takes such bytes, or a line of them; `file` is named in errors, which are bad_config.

// Without byte-order mark, with a plain newline at the end of each line.
Result<std::string> config_text(const std::filesystem::path& file, std::string_view bytes);
Result<std::vector<ConfigLine>> config_lines(const std::filesystem::path& file,
                                             std::string_view bytes);
Result<std::vector<std::string>> config_words(const std::filesystem::path& file,
                                              const ConfigLine& line);
// The line as one value, which may have blanks in it.
Result<std::string> config_value(const std::filesystem::path& file, const ConfigLine& line);

}  // namespace dexlock
