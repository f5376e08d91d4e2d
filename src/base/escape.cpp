#include "base/escape.hpp"

#include <algorithm>

#include "base/byte_set.hpp"

namespace dexlock {
namespace {

constexpr std::string_view kUpperHex = "0123456789ABCDEF";

constexpr ByteSet kPlain(kLettersAndDigits, "._@/+-");

constexpr bool is_plain(char c) { return kPlain.has(c); }

int digit_value(char c) {
  if (c >= '0' && c <= '9') {
    return c - '0';
  }
  return c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

}  // namespace

std::string escape_text(std::string_view raw) {
  std::string out(escaped_size(raw), '\0');
  write_part(out.data(), Escaped{raw});
  return out;
}

std::size_t escaped_size(std::string_view raw) {
  return 3 * raw.size() - 2 * static_cast<std::size_t>(std::ranges::count_if(raw, is_plain));
}

char* write_part(char* at, Escaped part) {
  for (const char c : part.raw) {
    if (is_plain(c)) {
      *at++ = c;
      continue;
    }
    const auto byte = static_cast<unsigned char>(c);
    *at++ = '%';
    *at++ = kUpperHex[byte >> 4U];
    *at++ = kUpperHex[byte & 15U];
  }
  return at;
}

std::optional<std::string> unescape_text(std::string_view escaped) {
  std::string out(escaped.size(), '\0');
  char* end = out.data();
  for (std::size_t at = 0; at < escaped.size(); ++at) {
    char c = escaped[at];
    if (!is_plain(c)) {
      if (c != '%' || escaped.size() - at < 3) {
        return std::nullopt;
      }
      const int high = digit_value(escaped[++at]);
      const int low = digit_value(escaped[++at]);
      c = static_cast<char>(high * 16 + low);
      // A plain byte is never escaped: two texts for one value would break comparisons.
      if (high < 0 || low < 0 || is_plain(c)) {
        return std::nullopt;
      }
    }
    *end++ = c;
  }
  out.erase(static_cast<std::size_t>(end - out.data()));
  return out;
}

}  // namespace dexlock
