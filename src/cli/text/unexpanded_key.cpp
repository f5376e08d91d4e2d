#include "cli/text/unexpanded_key.hpp"

#include <algorithm>

#include "base/quoted_text.hpp"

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

}  // namespace

std::optional<std::string> unexpanded_key_warning(std::string_view key) {
  if (!has_shell_substitution(key)) {
    return std::nullopt;
  }
  return "warning: the --once key " + quoted_text(key) +
         " looks unexpanded, so every run after the first success will be skipped | start dex-lock "
         "from a shell, such as sh -c '...', and put the key in double quotes";
}

}  // namespace dexlock
