#include "client/backends/postgresql/plugin/pg_hosts.hpp"

#include <arpa/inet.h>
#include <fcntl.h>
#include <libpq-fe.h>
#include <netdb.h>
#include <netinet/in.h>
#include <pwd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstddef>
#include <cstdlib>
#include <memory>
#include <string_view>

#include "base/try.hpp"
#include "client/backends/postgresql/plugin/pg_address.hpp"
#include "client/backends/postgresql/plugin/pg_errors.hpp"
#include "net/percent_encoding.hpp"
#include "net/tls/system_authorities.hpp"

namespace dexlock {
namespace {

// libpq ignores this setting when it connects without blocking. Its minimum is two seconds.
Result<std::chrono::seconds> pg_connect_timeout(const std::string& setting) {
  const std::string text = pg_one_line(setting.c_str());
  const char* end = text.data() + text.size();
  int seconds = 0;
  if (std::from_chars(text.data() + (text.starts_with('+') ? 1 : 0), end, seconds).ptr != end) {
    return fail(Errc::bad_config,
                "connect_timeout or PGCONNECT_TIMEOUT is invalid; use a whole number of seconds");
  }
  return std::chrono::seconds(seconds > 0 ? std::max(seconds, 2) : 0);
}

// libpq looks for its default certificates in this directory.
std::string pg_certificate_directory() {
  const char* home = std::getenv("HOME");
  passwd user{};
  passwd* found = nullptr;
  std::array<char, 4096> texts{};
  if (home == nullptr || *home == '\0') {
    ::getpwuid_r(::geteuid(), &user, texts.data(), texts.size(), &found);
    home = found != nullptr ? found->pw_dir : "/dev/null";
  }
  return std::string(home) + "/.postgresql/";
}

// Returns 0 or the reason why this process cannot use the file.
int pg_access_error(const std::string& file, int mode) {
  return ::faccessat(AT_FDCWD, file.c_str(), mode, AT_EACCESS) == 0 ? 0 : errno;
}

// libpq skips a missing certificate, but gives up TLS if it may not read one of its default files.
// It knows the system's authorities only since version 16, and only on request.
std::string pg_tls_parameters(PgSettings& settings) {
  const std::string missing = "/dev/null/none";
  const std::string directory = pg_certificate_directory();
  const auto is_denied = [&](const char* setting, const char* file) {
    const int error = settings[setting].empty() ? pg_access_error(directory + file, R_OK) : 0;
    return error == EACCES || error == EPERM;
  };
  std::string parameters;
  if (settings["sslcert"].empty() &&
      (is_denied("sslcert", "postgresql.crt") || is_denied("sslkey", "postgresql.key"))) {
    parameters += "&sslcert=" + missing;
  }
  const std::string& mode = settings["sslmode"];
  // verify-ca does not check the name, so it would accept any customer of a public authority.
  if (settings["sslrootcert"] == "system" ||
      (mode == "verify-full" && settings["sslrootcert"].empty() &&
       pg_access_error(directory + "root.crt", F_OK) != 0)) {
    // OpenSSL's variables can restrict the authorities, and only libpq can apply SSL_CERT_DIR.
    const char* chosen = std::getenv("SSL_CERT_FILE");
    const bool has_directory = std::getenv("SSL_CERT_DIR") != nullptr && PQlibVersion() >= 160000;
    const std::string file = has_directory       ? "system"
                             : chosen != nullptr ? chosen
                                                 : system_authorities("/").native();
    parameters += "&sslmode=verify-full&sslrootcert=" + percent_encoded(file);
  } else if ((mode == "prefer" || mode == "allow") && is_denied("sslrootcert", "root.crt")) {
    parameters += "&sslrootcert=" + missing;
  }
  return parameters;
}

}  // namespace

bool PgHost::needs_lookup() const {
  in6_addr parsed{};
  return address.empty() && !name.empty() && !name.starts_with('/') && !name.starts_with('@') &&
         ::inet_pton(AF_INET, name.c_str(), &parsed) != 1 &&
         ::inet_pton(AF_INET6, name.c_str(), &parsed) != 1;
}

std::string PgHost::shown() const {
  const std::string& host = address.empty() ? name : address;
  return (host.empty() ? "the local socket" : pg_one_line(host.c_str())) +
         (port.empty() ? "" : ", port " + pg_one_line(port.c_str()));
}

// Only in a URL can an empty value override a service file or a variable.
std::string PgHost::selected_in(const std::string& url) const {
  return url + (url.contains('?') ? '&' : '?') + "host=" + percent_encoded(name) +
         "&hostaddr=" + percent_encoded(address) + "&port=" + percent_encoded(port) + tls;
}

Result<std::vector<PgHost>> pg_hosts(const std::string& url) {
  // The invalid value stops libpq after it has collected its settings, and before it connects.
  const std::array<const char*, 4> keys{"dbname", "password", "target_session_attrs", nullptr};
  const std::array<const char*, 4> values{url.c_str(), "unused", "do-not-connect", nullptr};
  const std::unique_ptr<PGconn, void (*)(PGconn*)> stopped(
      PQconnectStartParams(keys.data(), values.data(), 1), PQfinish);
  if (!std::string_view(PQerrorMessage(stopped.get())).contains(values[2])) {
    return std::unexpected(pg_login_error(stopped.get()));
  }
  PgSettings settings = take_pg_settings(PQconninfo(stopped.get())).value_or(PgSettings());
  if (pg_is_connection_string(settings["host"])) {
    return std::unexpected(pg_misplaced_connection_string());
  }
  TRY_ASSIGN(const auto timeout, pg_connect_timeout(settings["connect_timeout"]));
  auto names = pg_split(',', settings["host"]);
  auto addresses = pg_split(',', settings["hostaddr"]);
  auto ports = pg_split(',', settings["port"]);
  const std::size_t count = std::max({names.size(), addresses.size(), std::size_t{1}});
  names.resize(count);
  addresses.resize(count);
  ports.resize(count, settings["port"]);  // A single port applies to all hosts.
  const std::string tls = pg_tls_parameters(settings);
  std::vector<PgHost> hosts;
  for (std::size_t i = 0; i < count; ++i) {
    hosts.push_back({names[i], addresses[i], ports[i], timeout, tls});
  }
  return hosts;
}

Result<std::vector<PgHost>> pg_addresses(const PgHost& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* first = nullptr;
  int status = ::getaddrinfo(host.name.c_str(), nullptr, &hints, &first);
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> found(first, ::freeaddrinfo);
  std::vector<PgHost> hosts;
  for (const addrinfo* one = found.get(); one != nullptr; one = one->ai_next) {
    std::array<char, 128> text{};
    status = ::getnameinfo(one->ai_addr, one->ai_addrlen, text.data(), text.size(), nullptr, 0,
                           NI_NUMERICHOST);
    if (const std::string address = text.data();
        status == 0 && std::ranges::count(hosts, address, &PgHost::address) == 0) {
      hosts.emplace_back(host).address = address;
    }
  }
  if (hosts.empty()) {
    return fail(Errc::no_quorum, "cannot resolve the host name " + pg_one_line(host.name.c_str()) +
                                     ": " + ::gai_strerror(status) + kPgCheckPrimary);
  }
  return hosts;
}

}  // namespace dexlock
