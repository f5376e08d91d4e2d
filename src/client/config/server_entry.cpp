#include "client/config/server_entry.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/fields.hpp"
#include "base/quoted_text.hpp"
#include "base/try.hpp"
#include "client/backends/postgresql/store_url.hpp"
#include "client/config/remote_path.hpp"
#include "net/host_port.hpp"

namespace dexlock {
namespace {

constexpr std::size_t kEntryBytesMax = 1024;  // longer than any host name, user and path in use
constexpr std::size_t kDatabaseUrlBytesMax = 16384;  // The password may be a signed token.

constexpr std::string_view kForms =
    "use HOST, USER@HOST, HOST:PORT, [V6ADDRESS]:PORT, ssh://USER@HOST:PORT/PATH, dir:/PATH, "
    "unix:/PATH, tcp://HOST:PORT, tls://HOST:PORT, etcd://HOST:PORT,HOST:PORT,HOST:PORT, "
    "postgresql://USER@HOST/DATABASE or kubernetes://NAMESPACE";

std::string lower_case(std::string_view text) {
  std::string out(text);
  for (char& c : out) {
    if (c >= 'A' && c <= 'Z') {
      c = static_cast<char>(c - 'A' + 'a');
    }
  }
  return out;
}

// People put commas between servers, or quotes around all of them: no path is meant so.
bool is_list(std::string_view entry) {
  constexpr std::array<std::string_view, 5> kBegins{"dir:/", "unix:/", "ssh://", "tcp://",
                                                    "tls://"};
  return entry.ends_with(',') || entry.ends_with(';') ||
         std::ranges::any_of(kBegins, [&](std::string_view begin) {
           return entry.substr(std::min<std::size_t>(1, entry.size())).contains(begin);
         });
}

std::unexpected<Error> refuse(std::string_view entry, std::string_view why) {
  return fail(Errc::bad_config,
              fmt::format("lock server {}: {}", quoted_text(with_passwords_hidden(entry)), why));
}

// This is for a reason that quotes a part of the entry, which could be a part of a password.
std::unexpected<Error> refuse_part(std::string_view entry, std::string_view why) {
  return with_passwords_hidden(entry) == entry
             ? refuse(entry, why)
             : refuse(entry, fmt::format("invalid address; {}", kForms));
}

// The scheme of "scheme:..." where it is one that could be meant; a plain host:port has none.
std::string scheme_of(std::string_view text) {
  if (const auto end = text.find("://"); end != std::string_view::npos) {
    return lower_case(text.substr(0, end));
  }
  for (const std::string_view scheme : {"dir", "unix"}) {
    if (text.size() > scheme.size() && text[scheme.size()] == ':' &&
        lower_case(text.substr(0, scheme.size())) == scheme) {
      return std::string(scheme);
    }
  }
  return {};
}

// `tcp:host:7411`, where the slashes are missing, as it should be; tcp:22 is a host and its port.
std::string with_slashes(std::string_view text) {
  for (const std::string_view scheme : {"ssh", "tcp", "tls", "etcd", "etcds", "kubernetes"}) {
    const std::string_view rest = text.substr(std::min(scheme.size() + 1, text.size()));
    if (lower_case(text.substr(0, scheme.size() + 1)) == std::string(scheme) + ':' &&
        rest.find_first_not_of("0123456789") != std::string_view::npos) {
      return fmt::format("{}://{}", scheme,
                         rest.substr(std::min(rest.find_first_not_of('/'), rest.size())));
    }
  }
  return {};
}

// Without repeated and trailing slashes.
std::string tidy_path(std::string_view text) {
  std::string path;
  for (const char c : text) {
    if (c != '/' || !path.ends_with('/')) {
      path += c;
    }
  }
  if (path.size() > 1 && path.ends_with('/')) {
    path.pop_back();
  }
  return path;
}

Result<ServerEntry> parse_dir(std::string_view entry) {
  std::string path = tidy_path(entry.substr(4));
  if (!path.starts_with('/')) {
    return refuse(entry, "the path must be absolute, as in dir:/var/lib/locks");
  }
  return ServerEntry{
      .kind = ServerEntry::Kind::dir, .shown = std::string(entry), .path = std::move(path)};
}

std::string user_fault(std::string_view user) {
  if (user.empty()) {
    return "the user name before @ is empty";
  }
  if (user.front() == '-' || user.back() == '\\' || !consists_of(user, "._+@\\-")) {
    return "the user name before @ may contain only letters, digits and . _ + - and must not begin "
           "with -";
  }
  return "";
}

// `target` is [USER@]HOST[:PORT]; `entry` is quoted in errors.
Result<ServerEntry> parse_ssh(std::string_view entry, std::string_view target, std::string path) {
  ServerEntry out{
      .kind = ServerEntry::Kind::ssh, .shown = std::string(entry), .path = std::move(path)};
  std::string_view host_text = target;
  if (const auto at = target.rfind('@'); at != std::string_view::npos) {
    if (const auto fault = user_fault(target.substr(0, at)); !fault.empty()) {
      return refuse(entry, fault);
    }
    out.user_host = target.substr(0, at + 1);
    host_text = target.substr(at + 1);
  }
  const auto split = split_host_port(host_text);
  if (!split) {
    return refuse(entry, fmt::format("invalid address; {}", kForms));
  }
  if (const auto fault = host_fault(split->host, split->bracketed); !fault.empty()) {
    return refuse_part(entry, fmt::format("{}; {}", fault, kForms));
  }
  if (split->port) {
    out.port = parse_port(*split->port);
    if (!out.port && split->port->contains(':')) {
      return refuse(entry, "an IPv6 address must be enclosed in brackets, as in [::1] or [::1]:22");
    }
    if (!out.port) {
      return refuse_part(
          entry,
          fmt::format(
              "port {} is not a number from 1 to {}; to specify a directory, use ssh://HOST/PATH",
              quoted_text(*split->port), kPortMax));
    }
  }
  out.user_host += split->host;
  return out;
}

Result<ServerEntry> parse_ssh_url(std::string_view entry) {
  const std::string_view rest = entry.substr(std::string_view("ssh://").size());
  const auto slash = std::min(rest.find('/'), rest.size());
  std::string_view path = rest.substr(slash);
  if (path.empty() || path == "/") {
    return parse_ssh(entry, rest.substr(0, slash), {});
  }
  if (path.starts_with("/~/")) {
    path.remove_prefix(1);  // relative to the login directory
  }
  auto remote_path = parse_remote_path(path);
  if (!remote_path) {
    return refuse_part(entry, remote_path.error().text);
  }
  return parse_ssh(entry, rest.substr(0, slash), std::move(*remote_path));
}

Result<ServerEntry> parse_etcd(std::string_view entry, bool tls) {
  ServerEntry out{.kind = ServerEntry::Kind::etcd, .shown = std::string(entry)};
  out.etcd_tls = tls;
  const auto endpoints = split_fields(entry.substr(entry.find("://") + 3), ',', SIZE_MAX);
  for (const std::string_view endpoint : *endpoints) {
    const auto split = split_host_port(endpoint);
    const auto port = split && split->port ? parse_port(*split->port) : std::nullopt;
    if (!port || !host_fault(split->host, split->bracketed).empty()) {
      return refuse(entry, "specify an etcd cluster as etcd://HOST:PORT,HOST:PORT,HOST:PORT");
    }
    out.endpoints.emplace_back(endpoint);
  }
  return out;
}

}  // namespace

std::string_view ServerEntry::external_store() const {
  return kind == Kind::etcd         ? "etcd"
         : kind == Kind::postgresql ? "PostgreSQL"
         : kind == Kind::kubernetes ? "Kubernetes"
                                    : "";
}

bool is_same_place(const ServerEntry& a, const ServerEntry& b) {
  return a.kind == b.kind && a.user_host == b.user_host && a.port == b.port && a.path == b.path &&
         a.socket.path == b.socket.path && a.socket.host == b.socket.host &&
         a.socket.port == b.socket.port && a.endpoints == b.endpoints && a.address == b.address;
}

Result<ServerEntry> parse_server_entry(std::string_view text) {
  const std::string scheme = scheme_of(text);
  const bool is_postgresql = scheme == "postgresql" || scheme == "postgres";
  if (const auto limit = is_postgresql ? kDatabaseUrlBytesMax : kEntryBytesMax;
      text.size() > limit) {
    return refuse(text, fmt::format("the entry is longer than {} bytes", limit));
  }
  if (std::ranges::any_of(text, is_control)) {
    return refuse(text, "the entry must not contain control characters");
  }
  if (is_postgresql) {
    return parse_postgresql_url(text);
  }
  if (scheme == "jdbc:postgresql" || scheme.starts_with("postgresql+") ||
      (scheme.empty() && !text.starts_with('-') && text.contains('='))) {
    return refuse(text,
                  "dex-lock does not read this form of connection string; for PostgreSQL, use "
                  "postgresql://USER@HOST:PORT/DATABASE");
  }
  if (!text.starts_with("etcd") && is_list(text)) {
    return refuse(text,
                  "this entry contains more than one server; separate lock servers with spaces, "
                  "without commas or quotes");
  }
  if (scheme == "kubernetes") {
    return parse_kubernetes_url(text);
  }
  if (scheme == "dir") {
    return parse_dir(text);
  }
  if (scheme == "ssh") {
    return parse_ssh_url(text);
  }
  if (scheme == "unix" || scheme == "tcp" || scheme == "tls") {
    auto address = parse_socket_address(text);
    if (!address) {
      return refuse_part(text, address.error().text);
    }
    return ServerEntry{.kind = ServerEntry::Kind::socket,
                       .shown = std::string(text),
                       .socket = std::move(*address)};
  }
  if (scheme == "etcd" || scheme == "etcds") {
    return parse_etcd(text, scheme == "etcds");
  }
  if (!scheme.empty() || text.contains("://")) {
    return refuse(text, fmt::format("unknown server type; {}", kForms));
  }
  if (const std::string meant = with_slashes(text); !meant.empty()) {
    return refuse(text, "the address is missing \"//\"; use " + with_passwords_hidden(meant));
  }
  if (lower_case(text).starts_with("postgres") && text.contains(":/")) {
    return refuse(text, "the address is missing \"//\"; use postgresql://USER@HOST/DATABASE");
  }
  return parse_ssh(text, text, {});
}

Result<std::vector<ServerEntry>> parse_server_entries(const std::vector<std::string>& texts) {
  std::vector<ServerEntry> entries;
  for (const std::string& text : texts) {
    TRY_ASSIGN(auto entry, parse_server_entry(text));
    entries.push_back(std::move(entry));
  }
  return entries;
}

}  // namespace dexlock
