#include "os/config_file.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <system_error>
#include <utility>

#include "base/quoted_text.hpp"
#include "base/text.hpp"
#include "os/small_file.hpp"

namespace dexlock {

static constexpr std::size_t kPathBytesMax = 4096;  // a name that is cut cannot be corrected

std::unexpected<Error> refuse_config(const std::filesystem::path& file, std::string_view why) {
  return fail(Errc::bad_config,
              fmt::format("{}: {}", quoted_text(file.native(), kPathBytesMax), why));
}

std::unexpected<Error> refuse_config(const std::filesystem::path& file, const ConfigLine& line,
                                     std::string_view why) {
  return refuse_config(file, fmt::format("line {}: {}", line.number, why));
}

namespace {

constexpr std::string_view kBlanks = " \t";

std::unexpected<Error> refuse_errno(const std::filesystem::path& path, int error) {
  return refuse_config(path, fmt::format("cannot be read: {}; make it readable for this user",
                                         std::generic_category().message(error)));
}

bool is_quote(char c) { return c == '\'' || c == '"'; }

constexpr std::string_view kOpenQuote = "a closing quote is missing";

// What nobody can have meant at the start of `text`, outside quotes; or nothing.
std::string_view stranger(std::string_view text) {
  constexpr std::string_view kBlank = "contains a no-break space; replace it with a normal space";
  constexpr std::string_view kCurly = "contains a curly quote; replace it with a plain ' or \"";
  constexpr std::array<std::pair<std::string_view, std::string_view>, 11> kStrangers{{
      {"\xc2\xa0", kBlank},
      {"\xe2\x80\xaf", kBlank},
      {"\xe2\x80\x8b", kBlank},
      {"\xe3\x80\x80", kBlank},
      {kByteOrderMark, "contains a byte-order mark; delete the line and retype it"},
      {"\xe2\x80\x98", kCurly},
      {"\xe2\x80\x99", kCurly},
      {"\xe2\x80\x9a", kCurly},
      {"\xe2\x80\x9c", kCurly},
      {"\xe2\x80\x9d", kCurly},
      {"\xe2\x80\x9e", kCurly},
  }};
  const auto at = std::ranges::find_if(
      kStrangers, [&](const auto& row) { return text.starts_with(row.first); });
  return at == kStrangers.end() ? std::string_view() : at->second;
}

// The first word and how much of `text` it takes; `text` begins with it.
std::expected<std::pair<std::string, std::size_t>, std::string_view> first_word(
    std::string_view text) {
  std::string word;
  std::size_t at = 0;
  while (at < text.size() && !kBlanks.contains(text[at])) {
    if (is_quote(text[at])) {
      const auto end = text.find(text[at], at + 1);
      if (end != std::string_view::npos) {
        word += text.substr(at + 1, end - at - 1);
        at = end + 1;
        continue;
      }
      if (at == 0) {
        return std::unexpected(kOpenQuote);
      }  // else an apostrophe
    }
    if (const auto why = stranger(text.substr(at)); !why.empty()) {
      return std::unexpected(why);
    }
    word += text[at++];
  }
  return std::pair(std::move(word), at);
}

bool has_control_bytes(std::string_view text) {
  return std::ranges::any_of(text, [](char c) {
    return (static_cast<unsigned char>(c) < 0x20 && c != '\t') || c == 0x7f;
  });
}

constexpr std::string_view kControl = "control characters are not allowed";

}  // namespace

Result<std::optional<std::string>> read_config_file(const std::filesystem::path& path,
                                                    std::size_t bytes_max) {
  // O_NONBLOCK: opening a FIFO must not wait for its writer.
  const UniqueFd file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY));
  if (file.get() < 0) {
    // A dangling link was put there by somebody who meant something by it.
    struct stat link {};
    if (errno == ENOTDIR || (errno == ENOENT && ::lstat(path.c_str(), &link) != 0)) {
      return std::nullopt;
    }
    return refuse_errno(path, errno == 0 ? ENOENT : errno);
  }
  struct stat status {};
  if (::fstat(file.get(), &status) != 0) {
    return refuse_errno(path, errno);
  }
  if (!S_ISREG(status.st_mode)) {
    return refuse_config(path, "is not a regular file; replace it with a text file, or remove it");
  }
  auto content = read_small(file.get(), bytes_max + 1);
  if (!content) {
    return refuse_errno(path, content.error());
  }
  if (content->size() > bytes_max) {
    return refuse_config(
        path, fmt::format(
                  "is larger than {} KiB, the limit for a configuration file; correct or remove it",
                  bytes_max / 1024));
  }
  return std::move(*content);
}

Result<std::string> config_text(const std::filesystem::path& file, std::string_view bytes) {
  if (bytes.contains('\0')) {
    return refuse_config(file, kNotUtf8Advice);
  }
  if (bytes.starts_with(kByteOrderMark)) {
    bytes.remove_prefix(kByteOrderMark.size());
  }
  std::string text;
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    if (bytes[i] != '\r') {
      text += bytes[i];
    } else if (!bytes.substr(i + 1).starts_with('\n')) {
      text += '\n';
    }
  }
  return text;
}

Result<std::vector<ConfigLine>> config_lines(const std::filesystem::path& file,
                                             std::string_view bytes) {
  const auto text = config_text(file, bytes);
  if (!text) {
    return std::unexpected(text.error());
  }
  std::vector<ConfigLine> lines;
  std::string_view rest = *text;
  for (std::size_t number = 1; !rest.empty(); ++number) {
    const auto line = trimmed(take_until(rest, '\n'), kBlanks);
    if (!line.empty() && line.front() != '#') {
      lines.push_back({number, std::string(line)});
    }
  }
  return lines;
}

Result<std::vector<std::string>> config_words(const std::filesystem::path& file,
                                              const ConfigLine& line) {
  std::vector<std::string> words;
  std::string_view rest = line.text;
  while (!(rest = trimmed(rest, kBlanks)).empty() && rest.front() != '#') {
    auto word = first_word(rest);
    if (!word) {
      return refuse_config(file, line, word.error());
    }
    if (has_control_bytes(word->first)) {
      return refuse_config(file, line, kControl);
    }
    words.push_back(std::move(word->first));
    rest.remove_prefix(word->second);
  }
  return words;
}

Result<std::string> config_value(const std::filesystem::path& file, const ConfigLine& line) {
  std::string_view text = line.text;
  if (is_quote(text.front())) {
    const auto end = text.find(text.front(), 1);
    if (end == std::string_view::npos) {
      return refuse_config(file, line, kOpenQuote);
    }
    const auto behind = trimmed(text.substr(end + 1), kBlanks);
    if (!behind.empty() && (behind.front() != '#' || !kBlanks.contains(text[end + 1]))) {
      return refuse_config(
          file, line, "has text after the closing quote; put the whole value inside the quotes");
    }
    text = text.substr(1, end - 1);
  } else {
    for (std::size_t at = 0; at < text.size(); ++at) {
      if (text[at] == '#' && at > 0 && kBlanks.contains(text[at - 1])) {
        text = trimmed(text.substr(0, at), kBlanks);
      } else if (const auto why = stranger(text.substr(at)); !why.empty()) {
        return refuse_config(file, line, why);
      }
    }
  }
  return has_control_bytes(text) ? refuse_config(file, line, kControl)
                                 : Result<std::string>(std::string(text));
}

}  // namespace dexlock
