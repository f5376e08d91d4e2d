#include "client/config/misnamed_variable.hpp"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <utility>

namespace dexlock {
namespace {

constexpr std::string_view kServersName = "DEXLOCK_SERVERS";
constexpr std::string_view kConfName = "DEXLOCK_CONF";

// Likely guesses, in upper case and without separators.
constexpr std::array<std::pair<std::string_view, std::string_view>, 10> kGuessedNames{{
    {"DEXLOCKLOCKSERVERS", kServersName},
    {"DEXLOCKSERVERLIST", kServersName},
    {"DEXLOCKHOSTS", kServersName},
    {"DEXLOCKENDPOINTS", kServersName},
    {"DEXLOCKCONFIG", kConfName},
    {"DEXLOCKCONFIGURATION", kConfName},
    {"DEXLOCKCONFDIR", kConfName},
    {"DEXLOCKCONFIGDIR", kConfName},
    {"DEXLOCKCONFPATH", kConfName},
    {"DEXLOCKCONFIGPATH", kConfName},
}};

std::string folded_name(std::string_view name) {
  std::string folded;
  for (const char c : name) {
    if (c != '_' && c != '-' && c != ' ') {
      folded += c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
    }
  }
  return folded;
}

// Returns true if at most one letter is missing, extra, wrong, or swapped with its neighbor.
bool is_within_one_typo(std::string_view a, std::string_view b) {
  while (!a.empty() && !b.empty() && a.front() == b.front()) {
    a.remove_prefix(1);
    b.remove_prefix(1);
  }
  while (!a.empty() && !b.empty() && a.back() == b.back()) {
    a.remove_suffix(1);
    b.remove_suffix(1);
  }
  return (a.size() <= 1 && b.size() <= 1) ||
         (a.size() == 2 && b.size() == 2 && a[0] == b[1] && a[1] == b[0]);
}

}  // namespace

std::optional<std::string_view> intended_variable(std::string_view name) {
  if (name == kServersName || name == kConfName ||
      !(name.starts_with('D') || name.starts_with('d'))) {
    return std::nullopt;
  }
  const std::string folded = folded_name(name);
  for (const std::string_view known : {kServersName, kConfName}) {
    if (is_within_one_typo(folded, folded_name(known))) {
      return known;
    }
  }
  const auto guessed = std::ranges::find_if(
      kGuessedNames, [&folded](const auto& guess) { return guess.first == folded; });
  return guessed == kGuessedNames.end() ? std::nullopt : std::optional(guessed->second);
}

std::optional<std::string> misnamed_variable_text() {
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view setting = *entry;
    const std::string_view name = setting.substr(0, setting.find('='));
    const auto intended = intended_variable(name);
    if (intended && setting.size() > name.size() + 1 &&
        std::getenv(std::string(*intended).c_str()) == nullptr) {
      return fmt::format("{} is set, but dex-lock does not read that variable. Rename it to {}",
                         name, *intended);
    }
  }
  return std::nullopt;
}

}  // namespace dexlock
