// Reads the variables, files and times that a login to Kubernetes or S3 needs. The functions are
// inline, so that the parsers of both plugins can be tested without the HTTP client.
//
// Threads: any.
#pragma once

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <expected>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "base/text.hpp"

namespace dexlock {

inline std::string variable_or_empty(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

// This is a file's contents, or the reason why it is unreadable. The reason does not name the file.
using LoginFile = std::expected<std::string, std::string>;

inline LoginFile load_login_file(const std::filesystem::path& path) {
  constexpr std::size_t kBytesMax = std::size_t{16} << 20U;
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(
      std::fopen(path.c_str(), "re"), [](std::FILE* open) { return std::fclose(open); });
  std::string text;
  std::array<char, 4096> chunk{};
  while (file && std::feof(file.get()) == 0 && std::ferror(file.get()) == 0) {
    text.append(chunk.data(), std::fread(chunk.data(), 1, chunk.size(), file.get()));
    if (text.size() > kBytesMax) {
      return std::unexpected("it is larger than 16 MiB");
    }
  }
  if (!file || std::ferror(file.get()) != 0) {
    return std::unexpected(std::generic_category().message(errno));
  }
  return text;
}

// Byte-order marks and no-break spaces come with text that was pasted or saved on Windows.
inline std::string trimmed_setting(std::string_view text) {
  for (std::size_t before = 0; std::exchange(before, text.size()) != text.size();) {
    for (const std::string_view space : {" ", "\t", "\r", "\n", "\xc2\xa0", "\xef\xbb\xbf"}) {
      text.remove_prefix(text.starts_with(space) ? space.size() : 0);
      text.remove_suffix(text.ends_with(space) ? space.size() : 0);
    }
  }
  return std::string(text);
}

// Parses an RFC 3339 time. The offset may lack its colon, and a time without an offset is in UTC.
inline std::optional<std::time_t> parse_expiry_time(std::string text) {
  std::ranges::replace(text, 'T', ' ');
  std::tm parts{};
  std::tm zone{};
  const char* rest = ::strptime(text.c_str(), "%Y-%m-%d %H:%M:%S", &parts);
  const char* sign = rest == nullptr ? nullptr : std::strpbrk(rest, "+-");
  std::string digits = sign == nullptr ? "0000" : sign + 1;
  std::erase(digits, ':');
  if (rest == nullptr || digits.size() < 4 ||
      ::strptime(digits.insert(2, ":").c_str(), "%H:%M", &zone) == nullptr) {
    return std::nullopt;
  }
  const int offset = zone.tm_hour * 3600 + zone.tm_min * 60;
  return ::timegm(&parts) + (sign != nullptr && *sign == '-' ? offset : -offset);
}

}  // namespace dexlock
