#include "client/config/server_entry.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/hidden_passwords.hpp"
#include "base/quoted_text.hpp"
#include "base/text.hpp"
#include "base/try.hpp"

namespace dexlock {
namespace {

// People put commas between servers, or quotes around all of them: no path is meant so.
bool is_list(std::string_view entry) {
  constexpr std::array<std::string_view, 5> kBegins{"dir:/", "unix:/", "ssh://", "tcp://",
                                                    "tls://"};
  return entry.ends_with(',') || entry.ends_with(';') ||
         std::ranges::any_of(kBegins, [&](std::string_view begin) {
           return entry.substr(std::min<std::size_t>(1, entry.size())).contains(begin);
         });
}

// The scheme of "scheme:..." where it is one that could be meant; a plain host:port has none.
std::string scheme_of(std::string_view text) {
  if (const auto end = text.find("://"); end != std::string_view::npos) {
    return std::string(without_driver(ascii_lowercase(text.substr(0, end))));
  }
  for (const std::string_view scheme : {"dir", "unix"}) {
    if (text.size() > scheme.size() && text[scheme.size()] == ':' &&
        ascii_lowercase(text.substr(0, scheme.size())) == scheme) {
      return std::string(scheme);
    }
  }
  return {};
}

// `tcp:host:7411`, where the slashes are missing, as it should be; tcp:22 is a host and its port.
std::string with_slashes(std::string_view text) {
  const std::string scheme = ascii_lowercase(text.substr(0, text.find(':')));
  const Backend* backend = scheme.empty() ? nullptr : find_backend(scheme);
  const std::string_view rest = text.substr(std::min(scheme.size() + 1, text.size()));
  if (backend == nullptr || backend->syntax().may_have_password ||
      rest.find_first_not_of("0123456789") == std::string_view::npos) {
    return {};
  }
  return fmt::format("{}://{}", scheme,
                     rest.substr(std::min(rest.find_first_not_of('/'), rest.size())));
}

}  // namespace

std::string address_forms() {
  std::string text;
  for (const Backend* backend : all_backends()) {
    text += text.empty() ? "use " : backend == all_backends().back() ? " or " : ", ";
    text += backend->syntax().forms;
  }
  return text;
}

std::unexpected<Error> refuse_entry(std::string_view entry, std::string_view why) {
  return fail(Errc::bad_config,
              fmt::format("lock server {}: {}", quoted_text(with_passwords_hidden(entry)), why));
}

std::unexpected<Error> refuse_entry_part(std::string_view entry, std::string_view why) {
  return with_passwords_hidden(entry) == entry
             ? refuse_entry(entry, why)
             : refuse_entry(entry, fmt::format("invalid address; {}", address_forms()));
}

bool is_same_place(const ServerEntry& a, const ServerEntry& b) {
  return a.backend == b.backend && a.user_host == b.user_host && a.port == b.port &&
         a.path == b.path && a.socket.path == b.socket.path && a.socket.host == b.socket.host &&
         a.socket.port == b.socket.port && a.endpoints == b.endpoints && a.address == b.address;
}

Result<ServerEntry> parse_server_entry(std::string_view text) {
  const std::string scheme = scheme_of(text);
  const Backend* backend = text.starts_with("://") ? nullptr : find_backend(scheme);
  const AddressSyntax syntax = backend != nullptr ? backend->syntax() : AddressSyntax();
  if (text.size() > syntax.bytes_max) {
    return refuse_entry(text, fmt::format("the entry is longer than {} bytes", syntax.bytes_max));
  }
  if (std::ranges::any_of(text, is_control)) {
    return refuse_entry(text, "the entry must not contain control characters");
  }
  if (syntax.may_have_password) {
    return backend->parse(text, scheme);
  }
  if (scheme.empty() && !text.starts_with('-') &&
      (text.contains('=') || text.starts_with("jdbc:postgresql:"))) {
    return refuse_entry(
        text,
        "dex-lock does not read this form of connection string; for PostgreSQL, use "
        "postgresql://USER@HOST:PORT/DATABASE");
  }
  if (!text.starts_with("etcd") && is_list(text)) {
    return refuse_entry(
        text,
        "this entry contains more than one server; separate lock servers with spaces, "
        "without commas or quotes");
  }
  if (backend == nullptr) {
    return refuse_entry(text, fmt::format("unknown server type; {}", address_forms()));
  }
  if (!scheme.empty()) {
    return backend->parse(text, scheme);
  }
  if (const std::string meant = with_slashes(text); !meant.empty()) {
    return refuse_entry(text, "the address is missing \"//\"; use " + with_passwords_hidden(meant));
  }
  if (ascii_lowercase(text).starts_with("postgres") && text.contains(":/")) {
    return refuse_entry(text, "the address is missing \"//\"; use postgresql://USER@HOST/DATABASE");
  }
  return backend->parse(text, scheme);
}

Result<std::vector<ServerEntry>> parse_server_entries(const std::vector<std::string>& texts) {
  std::vector<ServerEntry> entries;
  for (const std::string& text : texts) {
    TRY_ASSIGN(auto entry, parse_server_entry(text));
    entries.push_back(std::move(entry));
  }
  return entries;
}

std::string_view without_driver(std::string_view scheme) {
  if (scheme == "jdbc:postgresql" || scheme == "postgis") {
    return "postgresql";
  }
  const std::string_view name = scheme.substr(0, scheme.find('+'));
  const bool has_driver =
      (name == "postgresql" || name == "postgres") && scheme.size() > name.size() + 1 &&
      scheme.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_", name.size() + 1) ==
          std::string_view::npos;
  return has_driver ? name : scheme;
}

}  // namespace dexlock
