#include "cli/text/shown_text.hpp"

#include <fmt/format.h>
#include <stdlib.h>

#include <algorithm>
#include <array>
#include <boost/locale/utf.hpp>

#include "base/message_lines.hpp"
#include "os/moment_text.hpp"

namespace dexlock {
namespace {

namespace utf = boost::locale::utf;

// Removes one character from the text. For invalid UTF-8, it removes one byte and returns no value.
std::optional<utf::code_point> take_character(std::string_view& text) {
  auto end = text.begin();
  const utf::code_point code = utf::utf_traits<char>::decode(end, text.end());
  const bool is_valid = code != utf::illegal && code != utf::incomplete;
  text.remove_prefix(is_valid ? static_cast<std::size_t>(end - text.begin()) : 1);
  return is_valid ? std::optional(code) : std::nullopt;
}

// These are the control characters, and those that are invisible or change the writing direction.
bool is_obeyed(utf::code_point code) {
  return code < 0x20 || (code >= 0x7f && code < 0xa0) || (code >= 0x200b && code <= 0x202e) ||
         (code >= 0x2060 && code < 0x2080);
}

}  // namespace

bool speaks_utf8() {
  for (const char* name : {"LC_ALL", "LC_CTYPE", "LANG"}) {
    const char* value = ::getenv(name);
    if (value != nullptr && *value != '\0') {
      std::string upper(value);
      std::ranges::transform(upper, upper.begin(),
                             [](char c) { return c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c; });
      return upper.contains("UTF-8") || upper.contains("UTF8");
    }
  }
  return false;
}

std::string shown_text(std::string_view raw, bool utf8) {
  std::string out;
  while (!raw.empty()) {
    const std::string_view before = raw;
    const auto code = take_character(raw);
    const bool shown = code && (utf8 || *code < 0x80) && !is_obeyed(*code);
    out += shown ? before.substr(0, before.size() - raw.size()) : "?";
  }
  return out;
}

std::string shown_message(std::string_view raw, std::string_view separator, bool utf8) {
  return message_lines(shown_text(raw, utf8), separator);
}

std::string shown_lines(std::string_view raw, bool utf8) {
  std::string out;
  while (!raw.empty()) {
    const std::string_view line = raw.substr(0, raw.find('\n'));
    out += shown_text(line, utf8) + '\n';
    raw.remove_prefix(std::min(line.size() + 1, raw.size()));
  }
  return out;
}

std::string cut_text(std::string_view text, std::size_t columns) {
  std::string_view rest = text;
  for (std::size_t column = 0; column < columns && !rest.empty(); ++column) {
    take_character(rest);
  }
  return std::string(text.substr(0, text.size() - rest.size()));
}

std::string shown_time(const std::optional<std::chrono::nanoseconds>& time) {
  if (!time) {
    return "-";
  }
  const double seconds = std::chrono::duration<double>(*time).count();
  if (seconds < 0.01) {
    return fmt::format("{:.2f} ms", seconds * 1e3);
  }
  if (seconds < 1) {
    return fmt::format("{:.0f} ms", seconds * 1e3);
  }
  if (seconds < 120) {
    return fmt::format("{:.1f} s", seconds);
  }
  return seconds < 7200 ? fmt::format("{:.0f} min", seconds / 60)
                        : fmt::format("{:.0f} h", seconds / 3600);
}

std::string shown_bytes(const std::optional<std::uint64_t>& bytes) {
  if (!bytes) {
    return "-";
  }
  constexpr std::array<const char*, 6> kUnits{"B", "kB", "MB", "GB", "TB", "PB"};
  auto amount = static_cast<double>(*bytes);
  std::size_t unit = 0;
  for (; amount >= 1000 && unit + 1 < kUnits.size(); ++unit) {
    amount /= 1000;
  }
  return fmt::format("{:.{}f} {}", amount, unit == 0 || amount >= 100 ? 0 : 1, kUnits.at(unit));
}

std::string shown_moment(const std::optional<std::chrono::milliseconds>& moment) {
  return moment ? moment_text(*moment) : "-";
}

std::string quoted_word(const std::string& word) {
  std::string text = "'";
  for (const char c : word) {
    text += c == '\'' ? std::string("'\\''") : std::string(1, c);
  }
  return text + '\'';
}

}  // namespace dexlock
