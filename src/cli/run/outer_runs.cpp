#include "cli/run/outer_runs.hpp"

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <string_view>

#include "client/api/enclosing_holds.hpp"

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

}  // namespace

std::string outer_tokens_setting() { return "DEXLOCK_OUTER_TOKENS=" + tokens_of_enclosing_runs(); }

std::optional<std::uint64_t> enclosing_token(const std::string& name) {
  const NamedTokens tokens = parse_named_tokens(tokens_of_enclosing_runs());
  const auto found = std::ranges::find(tokens, name, &NamedTokens::value_type::first);
  return found != tokens.end() ? std::optional(found->second) : std::nullopt;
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
  // Another holder's permits may be all that is missing. A nested request passes the waiters.
  return !waiting.holders.empty() && std::ranges::all_of(waiting.holders, is_outer);
}

}  // namespace dexlock
