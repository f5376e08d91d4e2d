// Reading of arguments: one line and status 64 for anything wrong, help on stdout. And a look at
// what a command would read, for manual pages and completion.
//
// Threads: one.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "os/duration_text.hpp"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace dexlock {

inline constexpr std::chrono::milliseconds kLongestDuration{(std::int64_t{1} << 31) - 1};
inline constexpr DurationLimits kLeaseLimits{std::chrono::milliseconds(100), kLongestDuration};
inline constexpr DurationLimits kStopLimits{std::chrono::milliseconds(0), kLongestDuration};
inline constexpr DurationLimits kStepLimits{std::chrono::milliseconds(0), kLongestDuration};

// A status to end with, or nothing: go on.
[[nodiscard]] std::optional<int> parse_words(CLI::App& app, std::span<const std::string> words);

// `word`, if word processors have not made one long dash of its `--`.
[[nodiscard]] std::string with_plain_dashes(const std::string& word);
inline constexpr std::string_view kLongDash =
    " must be typed with two plain hyphens, not a typographic dash";

// Calls `see` with the App that the command `run` would read its words with; nothing is done.
// Every command calls parse_words() before it does anything.
void see_app(int (*run)(std::span<const std::string> words),
             const std::function<void(const CLI::App&)>& see);

// False after a complaint.
[[nodiscard]] bool read_duration(const std::string& text, const DurationLimits& limits,
                                 const std::string& what, std::chrono::milliseconds& value);

// --owner. When the words have been read, owner_in() has it, or DEXLOCK_OWNER without it.
[[nodiscard]] const CLI::Option* add_owner_option(CLI::App& app);
[[nodiscard]] std::optional<std::string> owner_in(const CLI::Option& option);

// Adds --as. reservation_key_in() returns its value, or that of DEXLOCK_AS, or an empty text.
CLI::Option* add_key_option(CLI::App& app, const std::string& description);
[[nodiscard]] std::string reservation_key_in(const CLI::Option* option);

// Returns advice if the parsed words contain a duration that the shell has split, as in
// `--wait 2 hours`. A command that takes several names would otherwise take "hours" for a name.
[[nodiscard]] std::optional<std::string> unquoted_duration(const CLI::App& app,
                                                           std::span<const std::string> words);

}  // namespace dexlock
