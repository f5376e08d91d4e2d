// The lines of any configuration file: words, and in one way only.
#include "fuzz/fuzz.hpp"
#include "os/config_file.hpp"

void dexlock::fuzz::consume(std::string_view text) {
  const auto lines = config_lines("file", text);
  if (!lines) {
    INVARIANT(is_one_line(lines.error().text));
    return;
  }
  for (const ConfigLine& line : *lines) {
    const auto value = config_value("file", line);
    INVARIANT(value || is_one_line(value.error().text));
    const auto words = config_words("file", line);
    if (!words) {
      INVARIANT(is_one_line(words.error().text));
      continue;
    }
    INVARIANT(!words->empty());
    std::string again;
    for (const std::string& word : *words) {
      for (const char c : word) {
        again += c == '\'' ? "\"'\"" : '\'' + std::string(1, c) + '\'';
      }
      again += word.empty() ? "'' " : " ";
    }
    INVARIANT(config_words("file", {1, again}) == *words);
  }
}
