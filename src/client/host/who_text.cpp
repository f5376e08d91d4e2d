#include "client/host/who_text.hpp"

#include <fmt/format.h>
#include <limits.h>
#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <boost/locale/utf.hpp>
#include <charconv>
#include <memory>

#include "base/escape.hpp"
#include "protocol/record/record.hpp"

namespace dexlock {
namespace {

// As escaped in a record. A longer user name would push out the command. The host has a higher
// limit, because a fence hook needs its whole name.
constexpr std::size_t kNameBytesMax = 32;
constexpr std::size_t kPasswordEntryBytes = 16 * 1024;
constexpr std::string_view kBeforePid = " pid ";

// As much of `text` as fits into `bytes_max` when escaped, without half a character at the end.
std::string_view cut(std::string_view text, std::size_t bytes_max) {
  std::size_t end = 0;
  for (std::size_t bytes = 0; end < text.size(); ++end) {
    bytes += escaped_size(text.substr(end, 1));
    if (bytes > bytes_max) {
      break;
    }
  }
  constexpr std::size_t kCharacterBytesMax = 4;
  for (std::size_t back = 0; back < std::min(end, kCharacterBytesMax); ++back) {
    if (end == text.size() || boost::locale::utf::utf_traits<char>::is_lead(text[end - back])) {
      return text.substr(0, end - back);
    }
  }
  return text.substr(0, end);  // it is no UTF-8
}

std::string user_name() {
  const auto buffer = std::make_unique_for_overwrite<char[]>(kPasswordEntryBytes);
  passwd entry{};
  passwd* found = nullptr;
  if (::getpwuid_r(::geteuid(), &entry, buffer.get(), kPasswordEntryBytes, &found) == 0 &&
      found != nullptr && found->pw_name != nullptr && *found->pw_name != '\0') {
    return found->pw_name;
  }
  return fmt::format("{}", ::geteuid());
}

std::string host_name() {
  std::array<char, _POSIX_HOST_NAME_MAX + 1> name{};
  if (::gethostname(name.data(), name.size() - 1) != 0 || name.front() == '\0') {
    return "unknown";
  }
  return name.data();
}

}  // namespace

std::string who_text(const WhoParts& parts) {
  const std::string_view short_host = std::string_view(parts.host).substr(0, parts.host.find('.'));
  return with_command(fmt::format("{}@{} pid {} ", cut(parts.user, kNameBytesMax),
                                  cut(short_host, kHostBytesMax), parts.pid),
                      parts.command);
}

std::string with_command(std::string who, std::string_view command) {
  who += cut(command, kWhoBytesMax - escaped_size(who));
  return who;
}

std::string shortened_who(std::string who, std::size_t bytes_max) {
  std::size_t size = cut(who, bytes_max).size();
  if (const auto pid = who.find(kBeforePid);
      size < who.size() && pid < size && size < who.find(' ', pid + kBeforePid.size())) {
    size = pid;
  }
  who.resize(size);
  return who;
}

std::optional<WhoParts> parse_who(std::string_view who) {
  const auto end = who.find(kBeforePid);
  const auto at = who.rfind('@', end);  // A user name may contain an @, but a host name cannot.
  if (end == std::string_view::npos || at == std::string_view::npos) {
    return std::nullopt;
  }
  WhoParts parts{std::string(who.substr(0, at)), std::string(who.substr(at + 1, end - at - 1))};
  const std::string_view rest = who.substr(end + kBeforePid.size());
  std::from_chars(rest.data(), rest.data() + rest.size(), parts.pid);
  parts.command = rest.contains(' ') ? rest.substr(rest.find(' ') + 1) : "";
  return parts;
}

std::string system_host_name() {
  const std::string name = host_name();
  return name.substr(0, name.find('.'));
}

WhoParts who_here(pid_t pid, std::string command) {
  return {.user = user_name(), .host = host_name(), .pid = pid, .command = std::move(command)};
}

}  // namespace dexlock
