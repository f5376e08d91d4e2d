#include "cli/run/outer_runs.hpp"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <string_view>
#include <system_error>

namespace dexlock {
namespace {

// What a shell sends to the background with & ignores INT.
std::string place() {
  struct sigaction now {};
  const bool ignores = ::sigaction(SIGINT, nullptr, &now) == 0 && now.sa_handler == SIG_IGN;
  return std::to_string(::getsid(0)) + (ignores ? "& " : " ");
}

// With a blank behind each.
std::string_view held_around() {
  const char* const told = std::getenv("DEXLOCK_HELD");
  const std::string_view held = told == nullptr ? "" : told;
  return held.starts_with(place()) ? held.substr(place().size()) : "";
}

// Returns NAME=TOKEN for the locks of all enclosing runs, the innermost first.
std::string enclosing_tokens() {
  std::string tokens;
  for (const char* variable : {"DEXLOCK_TOKENS", "DEXLOCK_OUTER_TOKENS"}) {
    if (const char* value = std::getenv(variable); value != nullptr && *value != '\0') {
      tokens += (tokens.empty() ? "" : " ") + std::string(value);
    }
  }
  return tokens;
}

}  // namespace

std::string outer_tokens_setting() { return "DEXLOCK_OUTER_TOKENS=" + enclosing_tokens(); }

std::optional<std::uint64_t> enclosing_token(const std::string& name) {
  const std::string tokens = ' ' + enclosing_tokens();
  const auto at = tokens.find(' ' + name + '=');
  if (at == std::string::npos) {
    return std::nullopt;
  }
  std::uint64_t token = 0;
  const auto read =
      std::from_chars(tokens.data() + at + name.size() + 2, tokens.data() + tokens.size(), token);
  return read.ec == std::errc() ? std::optional(token) : std::nullopt;
}

bool is_held_by_outer_run(const std::string& name) {
  return (' ' + std::string(held_around())).contains(' ' + name + '=');
}

std::string held_around_command(const std::string& tokens) {
  return "DEXLOCK_HELD=" + place() + tokens + ' ' + std::string(held_around());
}

bool waits_for_outer_run(const Waiting& waiting, const Sharing& sharing) {
  const std::string held = ' ' + std::string(held_around());
  const auto is_outer = [&](std::uint64_t token) {
    return held.contains(' ' + waiting.name + '=' + std::to_string(token) + ' ');
  };
  if (sharing.mode == Sharing::Mode::exclusive) {
    return std::ranges::any_of(waiting.holders, is_outer);
  }
  // What others have, or wait for, may be all that is missing.
  return waiting.before == 0 && !waiting.holders.empty() &&
         std::ranges::all_of(waiting.holders, is_outer);
}

}  // namespace dexlock
