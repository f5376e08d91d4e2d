// Helpers for the targets that read credentials.
//
// Threads: pure functions.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "dexlock/error.hpp"
#include "fuzz/fuzz.hpp"

namespace dexlock::fuzz {

// The fuzzer would learn a fixed secret, and could then use it as a name that errors may quote.
inline std::string secret_for(std::string_view input) {
  return "secret" + std::to_string(std::hash<std::string_view>{}(input));
}

inline void check_error(const Error& error, const std::string& secret) {
  INVARIANT(!error.text.contains(secret));
  INVARIANT(is_one_line(error.text));
  INVARIANT(error.text.contains("; "));  // The remedy follows.
}

// Turns the start of the input into a valid text, which may include control characters.
inline std::string ascii_sample(std::string_view input) {
  std::string sample(input.substr(0, 48));
  for (char& c : sample) {
    c = static_cast<char>(c & 0x7f);
  }
  return sample;
}

// The result is valid in both JSON and YAML.
inline std::string quoted_ascii(std::string_view text) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string quoted = "\"";
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (c < ' ' || c > '~' || c == '"' || c == '\\') {
      quoted += {'\\', 'u', '0', '0', kDigits[byte / 16], kDigits[byte % 16]};
    } else {
      quoted += c;
    }
  }
  return quoted + '"';
}

}  // namespace dexlock::fuzz
