// Base64 with the standard alphabet.
//
// Threads: functions without state.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace dexlock {

inline constexpr std::string_view kBase64Digits =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

// Padding and white space are ignored.
inline std::optional<std::string> from_base64(std::string_view text) {
  std::string bytes;
  std::size_t pending = 0;
  unsigned bits = 0;
  for (const char c : text) {
    if (const std::size_t digit = kBase64Digits.find(c); digit != std::string_view::npos) {
      pending = (pending << 6U) | digit;
      bits += 6;
    } else if (!std::string_view("= \r\n").contains(c)) {
      return std::nullopt;
    }
    if (bits >= 8) {
      bits -= 8;
      bytes += static_cast<char>(pending >> bits);
    }
  }
  return bytes;
}

inline std::string to_base64(std::string_view bytes) {
  std::string text;
  for (std::size_t at = 0; at < bytes.size(); at += 3) {
    const std::string_view group = bytes.substr(at, 3);
    std::size_t value = 0;
    for (std::size_t byte = 0; byte < 3; ++byte) {
      value = (value << 8U) | (byte < group.size() ? static_cast<unsigned char>(group[byte]) : 0U);
    }
    for (std::size_t digit = 0; digit < 4; ++digit) {
      text += digit <= group.size() ? kBase64Digits[(value >> (18 - 6 * digit)) & 63U] : '=';
    }
  }
  return text;
}

}  // namespace dexlock
