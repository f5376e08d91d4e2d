#include "cli/text/unexpanded_key.hpp"

#include <algorithm>
#include <cctype>

#include "base/quoted_text.hpp"
#include "cli/text/shown_text.hpp"

namespace dexlock {
namespace {

bool has_shell_substitution(std::string_view key) {
  const auto is_capital = [](char letter) { return letter >= 'A' && letter <= 'Z'; };
  for (auto at = key.find('$'); at != std::string_view::npos; at = key.find('$', at + 1)) {
    const std::string_view next = key.substr(at + 1, 2);
    if (next.starts_with('(') || next.starts_with('{') ||
        std::ranges::count_if(next, is_capital) == 2) {
      return true;
    }
  }
  return std::ranges::count(key, '`') >= 2;
}

// Returns true for a date format such as %F or %Y-%m-%d, but not for an escape such as %2F or %FF.
bool has_date_format(std::string_view key) {
  for (auto at = key.find('%'); at != std::string_view::npos; at = key.find('%', at + 1)) {
    const std::string_view next = key.substr(at + 1, 2);
    if (!next.empty() && std::string_view("FTYymdHMjVs").contains(next.front()) &&
        (next.size() == 1 || std::isalnum(static_cast<unsigned char>(next.back())) == 0)) {
      return true;
    }
  }
  return false;
}

}  // namespace

std::optional<std::string> unexpanded_key_error(std::string_view key) {
  const bool is_for_shell = has_shell_substitution(key);
  if (!is_for_shell && !has_date_format(key)) {
    return std::nullopt;
  }
  return "the job did not run, because its --once key " + quoted_text(key) + " is done, and " +
         (is_for_shell ? "looks unexpanded | start dex-lock from a shell, such as sh -c '...', and "
                         "put the key in double quotes"
                       : "looks like a date format, which dex-lock does not expand | use "
                         "--schedule for a recurring job") +
         " | if the key is meant literally, pass its checksum instead, which this command prints: "
         "printf %s " +
         quoted_word(std::string(key)) + "|sha256sum|cut -c1-32";
}

}  // namespace dexlock
