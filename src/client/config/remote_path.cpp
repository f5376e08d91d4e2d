#include "client/config/remote_path.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "base/quoted_text.hpp"
#include "base/try.hpp"
#include "os/config_file.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kRemotePathBytesMax = 1024;

// Why a line cannot mean a directory of a lock server, or nothing.
std::string_view path_fault(std::string_view text) {
  constexpr std::string_view kPathName = "remote_path";
  if (text.starts_with(kPathName)) {
    const auto next = text.find_first_not_of(' ', kPathName.size());
    if (next != std::string_view::npos && (text[next] == '=' || text[next] == ':')) {
      return "write only the directory, without `remote_path=` before it";
    }
  }
  const bool is_drive = text.size() > 2 && text[1] == ':' && (text[2] == '\\' || text[2] == '/');
  if (is_drive || text.starts_with("\\\\")) {
    return "this is a Windows path; specify a directory on the lock servers, such as /srv/locks";
  }
  return {};
}

}  // namespace

Result<RemotePath> parse_remote_path_file(const std::filesystem::path& file,
                                          std::string_view bytes) {
  TRY_ASSIGN(const auto lines, config_lines(file, bytes));
  if (lines.size() != 1) {
    return refuse_config(
        file, lines.empty() ? "is empty; put one directory path in it, or remove the file"
                            : "has more than one line; it must contain a single directory path");
  }
  const ConfigLine& line = lines.front();
  TRY_ASSIGN(auto value, config_value(file, line));
  if (const auto fault = path_fault(value); !fault.empty()) {
    return refuse_config(file, line, fmt::format("{}: {}", quoted_text(value), fault));
  }
  for (const std::string_view home : {"$HOME/", "${HOME}/"}) {
    if (value.starts_with(home)) {
      value.replace(0, home.size(), "~/");
    }
  }
  auto path = parse_remote_path(value);
  if (!path) {
    return refuse_config(file, line, path.error().text);
  }
  RemotePath found{.path = *path};
  const bool has_mark = bytes.starts_with(kByteOrderMark);
  if (!has_mark || line.number == 1) {  // else they see two lines, and refuse them
    const auto literal =
        parse_remote_path((has_mark ? std::string(kByteOrderMark) : "") + line.text);
    found.literal = literal && *literal != *path ? *literal : "";
  }
  if (path->ends_with('/') && found.literal.starts_with(*path)) {
    return refuse_config(file, line,
                         "remove the / at the end of the path, because older versions of dex-lock "
                         "would read the comment as a subdirectory");
  }
  return found;
}

Result<std::string> parse_remote_path(std::string_view text) {
  const auto refuse_path = [&](std::string_view why) {
    return fail(Errc::bad_config, fmt::format("path {}: {}", quoted_text(text), why));
  };
  std::string_view path = text;
  if (path.starts_with("~/")) {
    path.remove_prefix(std::min(path.find_first_not_of('/', 1), path.size()));
  }
  if (path.empty()) {
    return refuse_path("it is empty; specify a directory, such as .dex-lock");
  }
  if (path.size() > kRemotePathBytesMax) {
    return refuse_path(fmt::format("it is longer than {} bytes", kRemotePathBytesMax));
  }
  if (std::ranges::any_of(path, is_control)) {
    return refuse_path("it must not contain control characters");
  }
  if (path.front() == '-') {
    return refuse_path("it must not begin with -; put ./ in front of it");
  }
  if (path.front() == '~') {
    return refuse_path(
        "~ can only refer to the login user's home directory, as in ~/locks; start any other path "
        "with / or ./");
  }
  return std::string(path);
}

std::vector<std::string> misread_paths(const std::string& path) {
  std::vector<std::string> written{path};
  std::vector<std::string> misread;
  if (!path.starts_with('/')) {
    written.push_back("~/" + path);
    misread = {"$HOME/" + path, "${HOME}/" + path};
  }
  for (const std::string& text : written) {
    misread.insert(misread.end(), {'"' + text + '"', '\'' + text + '\'',
                                   std::string(kByteOrderMark) + text, "remote_path=" + text});
  }
  return misread;
}

}  // namespace dexlock
