#include "client/backends/postgresql/store_url.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <vector>

#include "base/text.hpp"
#include "base/try.hpp"
#include "client/backends/postgresql/driver_parameters.hpp"
#include "client/config/url_parts.hpp"
#include "net/host_port.hpp"
#include "os/duration_text.hpp"

namespace dexlock {
namespace {

constexpr std::chrono::minutes kDefaultMaxTimeout{5};

std::unexpected<Error> refuse_postgresql(std::string_view why) {
  return fail(Errc::bad_config, fmt::format("the PostgreSQL URL is invalid: {}", why));
}

// An unescaped / ? or @ in a password makes its parts look like a port, a database or a parameter.
bool may_expose_password(std::string_view url, std::string_view hosts) {
  const auto ats = std::ranges::count(url.substr(0, url.find('?')), '@');
  if (ats > 1 || hosts.contains('@')) {
    return true;
  }
  for (std::string_view left = hosts.substr(0, hosts.find('/')); !left.empty();) {
    const std::string_view host = left.substr(0, left.find(','));
    const auto colon = host.find(':', host.starts_with('[') ? host.find(']') : 0);
    if (colon != std::string_view::npos && colon + 1 < host.size() &&
        !parse_port(host.substr(colon + 1))) {
      return true;
    }
    left.remove_prefix(std::min(host.size() + 1, left.size()));
  }
  return false;
}

bool selects_locks(std::string_view name) {
  return name == "host" || name == "hostaddr" || name == "port" || name == "dbname" ||
         name == "service" || name == "options" || name == "user" || name == "lock_schema" ||
         name == "search_path";
}

// The other parameters would only make every message longer. The path public only keeps a client
// from using another schema's table, and never selects other locks than the plain URL.
bool names_destination(std::string_view parameter) {
  return selects_locks(parameter.substr(0, parameter.find('='))) &&
         parameter != "search_path=public" && !has_secret_setting(parameter);
}

// An @ in any other parameter probably ends a password that has an unescaped ? in it.
bool has_stray_at(std::string_view parameter) {
  constexpr std::array<std::string_view, 15> kFreeTexts{"user=",
                                                        "password=",
                                                        "passfile=",
                                                        "host=",
                                                        "dbname=",
                                                        "service=",
                                                        "options=",
                                                        "application_name=",
                                                        "ApplicationName=",
                                                        "fallback_application_name=",
                                                        "requirepeer=",
                                                        "krbsrvname=",
                                                        "lock_schema=",
                                                        "ssl",
                                                        "oauth_"};
  return parameter.contains('@') &&
         std::ranges::none_of(kFreeTexts, [parameter](std::string_view name) {
           return parameter.starts_with(name);
         });
}

// The name of a parameter is printed if it is unknown, and some values are printed too.
bool has_stray_password(std::string_view parameter) {
  const std::string_view name = parameter.substr(0, parameter.find('='));
  const std::string_view value = parameter.substr(name.size());
  const bool is_printed =
      name == "max_timeout" || name == "sslmode" || (selects_locks(name) && name != "options");
  return value.contains("password=") ||
         (is_printed && (has_secret_setting(value) || value.contains("://")));
}

void encode_quotes(std::string& line, std::size_t begin, std::size_t end) {
  if (begin >= end || ((line[begin] == '\'' || line[begin] == '"') &&
                       line.find(line[begin], begin + 1) >= end - 1)) {
    return;
  }
  for (std::size_t at = end; at-- > begin;) {
    if (line[at] == '\'' || line[at] == '"') {
      line.replace(at, 1, line[at] == '"' ? "%22" : "%27");
    }
  }
}

}  // namespace

Result<ServerEntry> parse_postgresql_url(std::string_view url) {
  const auto [place, parameters] = split_url(url);
  const auto at = place.substr(0, place.find('/')).find('@');
  const bool has_login = at != std::string_view::npos;
  const std::string_view hosts = has_login ? place.substr(at + 1) : place;
  // libpq takes everything before an @ for the login, unless a slash comes first.
  const bool has_late_login = !place.contains('/') && !has_login && url.contains('@');
  const bool has_split_login = place.contains(':') && std::ranges::any_of(parameters, has_stray_at);
  if (has_late_login || has_split_login || may_expose_password(url, hosts)) {
    return refuse_postgresql(
        "use postgresql://USER@HOST:PORT/DATABASE; in a user name or password, write @ as %40, / "
        "as %2F, ? as %3F and a space as %20, or put the password into ~/.pgpass or PGPASSWORD");
  }
  const std::string_view user = has_login ? place.substr(0, std::min(place.find(':'), at)) : "";
  if (has_secret_setting(user) || (hosts.contains('=') && has_secret_setting(hosts)) ||
      std::ranges::any_of(parameters, has_stray_password)) {
    return refuse_postgresql("write ? before the first parameter, and & between parameters");
  }
  if (!std::ranges::all_of(parameters, [](std::string_view one) { return one.contains('='); })) {
    return refuse_postgresql("each parameter must be NAME=VALUE; write & in a value as %26");
  }
  TRY_ASSIGN(const auto translated,
             translate_driver_parameters(parameters, ascii_lowercase(url).starts_with("jdbc:")));
  ServerEntry entry;
  entry.shown = fmt::format("postgresql://{}{}{}", user, user.empty() ? "" : "@", hosts);
  entry.address = fmt::format("postgresql://{}", place);
  entry.max_timeout = kDefaultMaxTimeout;
  bool follows_secret = false;  // An unescaped & splits a password into parameters.
  for (const std::string_view parameter : translated) {
    const std::string_view name = parameter.substr(0, parameter.find('='));
    if (name == "max_timeout") {
      const auto limit =
          parse_duration(parameter.substr(name.size() + 1), {.min = std::chrono::seconds(1)}, name);
      if (!limit) {
        return refuse_postgresql(limit.error().text);
      }
      entry.max_timeout = *limit;
      continue;
    }
    append_parameter(entry.address, parameter);
    follows_secret = follows_secret || name.contains("password") || name.contains("secret") ||
                     name.ends_with("_key") || name.contains('%');
    // Older versions saved their state under the shown address, which always had the schema.
    if (name == "lock_schema" || (!follows_secret && names_destination(parameter))) {
      append_parameter(entry.shown, parameter);
    }
  }
  return entry;
}

std::string postgresql_destination(const ServerEntry& entry) {
  std::string url = entry.shown.substr(0, entry.shown.find('?'));
  const UrlParts parts = split_url(entry.address);
  for (const std::string_view parameter : parts.parameters) {
    const std::string_view name = parameter.substr(0, parameter.find('='));
    if (name == "lock_schema" || names_destination(parameter)) {
      append_parameter(url, parameter);
    }
  }
  return url;
}

PublicAddress postgresql_public_address(const ServerEntry& entry) {
  PublicAddress address{.text = entry.shown.substr(0, entry.shown.find('?'))};
  bool has_password = !entry.address.starts_with(address.text);
  const UrlParts parts = split_url(entry.address);
  for (const std::string_view parameter : parts.parameters) {
    const std::string_view name = parameter.substr(0, parameter.find('='));
    has_password = has_password || name == "password";
    if (name == "sslkey" ||
        (!name.contains("password") && !name.contains("secret") && !name.ends_with("_key") &&
         !name.contains('%') && !has_secret_setting(parameter))) {
      append_parameter(address.text, parameter);
    }
  }
  if (entry.max_timeout != kDefaultMaxTimeout) {
    const auto seconds = std::chrono::ceil<std::chrono::seconds>(entry.max_timeout);
    append_parameter(address.text, fmt::format("max_timeout={}s", seconds.count()));
  }
  address.password_variable = has_password ? "PGPASSWORD" : "";
  return address;
}

std::string with_password_quotes_encoded(std::string line) {
  const auto scheme = without_driver(std::string_view(line).substr(0, line.find("://")));
  if (!line.contains("://") || (scheme != "postgresql" && scheme != "postgres")) {
    return line;
  }
  const std::string url = line.substr(0, line.find_first_of(" \t"));
  // A quote before the password may be one that is closed inside or after it.
  const auto encode = [&](std::size_t begin, std::size_t end) {
    if (url.find_first_of("'\"") >= begin) {
      encode_quotes(line, begin, end);
    }
  };
  if (const auto name = url.find("password="); name != std::string::npos) {
    encode(url.find('=', name) + 1, std::min(url.find('&', name), url.size()));
  }
  const auto login = url.find("://") + 3;
  if (const auto at = url.find('@'); at < url.find('/', login) && url.find(':', login) < at) {
    encode(url.find(':', login) + 1, at);
  }
  return line;
}

}  // namespace dexlock
