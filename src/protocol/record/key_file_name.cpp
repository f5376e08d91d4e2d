#include "protocol/record/key_file_name.hpp"

#include "base/digest.hpp"
#include "base/text.hpp"
#include "protocol/record/lock_name.hpp"

namespace dexlock {
namespace {

// Of a name that is too long for a file name, so many bytes begin its key.
constexpr std::size_t kHeadBytes = 80;

}  // namespace

std::string key_file_name(std::string_view name) {
  constexpr std::size_t kPlainMax = 150;
  std::string out;
  for (const char c : name) {
    if ((c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_') {
      out += c;
    } else {
      out += '%' + hex_text(std::string_view(&c, 1));
    }
  }
  if (out.size() <= kPlainMax) {
    return out;
  }
  return out.substr(0, kHeadBytes) + '%' + sha256_hex(name);
}

std::optional<std::string> name_of_key(std::string_view key) {
  const auto digit = [](char c) {
    return c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
  };
  std::string name;
  for (std::size_t i = 0; i < key.size(); ++i) {
    if (key[i] != '%') {
      name += key[i];
      continue;
    }
    const int high = key.size() - i > 2 ? digit(key[i + 1]) : -1;
    const int low = key.size() - i > 2 ? digit(key[i + 2]) : -1;
    if (high < 0 || low < 0) {
      return std::nullopt;
    }
    name += static_cast<char>(high * 16 + low);
    i += 2;
  }
  return LockName::parse(name) && key_file_name(name) == key ? std::optional(name) : std::nullopt;
}

bool is_digest_key(std::string_view key) {
  constexpr std::size_t kDigestKeyBytes = kHeadBytes + 1 + 64;
  return key.size() == kDigestKeyBytes && key[kHeadBytes] == '%';
}

}  // namespace dexlock
