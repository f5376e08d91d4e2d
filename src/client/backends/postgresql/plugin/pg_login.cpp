#include "client/backends/postgresql/plugin/pg_login.hpp"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <string_view>

namespace dexlock {
namespace {

// libpq has no error codes for a failed connection.
Error connection_error(const PGconn* connection) {
  // The message quotes these settings, and people paste whole connection strings into them.
  for (const char* setting : {PQdb(connection), PQhost(connection), PQuser(connection)}) {
    if (const std::string text = pg_one_line(setting);
        text.contains("://") || text.contains("assword=") || text.contains(';')) {
      return {Errc::bad_config,
              "cannot connect, and the name of the host, user or database looks like a whole "
              "connection string; correct the URL or the PG* variables"};
    }
  }
  const std::string why = pg_one_line(PQerrorMessage(connection));
  const auto says = [&why](std::initializer_list<std::string_view> phrases) {
    return std::ranges::any_of(phrases, [&why](std::string_view one) { return why.contains(one); });
  };
  if (PQconnectionNeedsPassword(connection) != 0 || says({"authentication failed"})) {
    return {Errc::not_permitted,
            why + "; check the user name, and put the password into ~/.pgpass or PGPASSWORD"};
  }
  if (says({"pg_hba.conf", "permission denied for", "not permitted to log in"})) {
    return {Errc::not_permitted, why + "; ask the database's administrator to allow this login"};
  }
  if (says({"does not exist", "no such database", "invalid ", "certificate", "not support SSL"})) {
    return {Errc::bad_config, why + "; correct the URL or the PG* variables"};
  }
  if (says({"unsupported startup parameter"})) {
    return {Errc::bad_config, why +
                                  "; the pooler refuses options and PGOPTIONS, so remove them, and "
                                  "select any schema with lock_schema=NAME instead"};
  }
  if (says({"too many", "connection slots", "no more connections"})) {
    return {Errc::no_quorum, why + "; raise the connection limit, or connect through PgBouncer"};
  }
  return {Errc::no_quorum, why + kPgCheckPrimary};
}

std::shared_ptr<PGconn> try_login(const std::string& url, const PgHost& host, const char* target) {
  // The URL overrides the settings before it. An empty value is ignored.
  const std::array<const char*, 7> keys{"connect_timeout",
                                        "fallback_application_name",
                                        "dbname",
                                        "host",
                                        "port",
                                        "target_session_attrs",
                                        nullptr};
  const std::array<const char*, 7> values{std::getenv("PGCONNECT_TIMEOUT") == nullptr ? "3" : "",
                                          "dex-lock",
                                          url.c_str(),
                                          host.name.c_str(),
                                          host.port.c_str(),
                                          target,
                                          nullptr};
  return {PQconnectdbParams(keys.data(), values.data(), 1), PQfinish};
}

}  // namespace

Result<std::shared_ptr<PGconn>> pg_log_in(const std::string& url, const PgHost& host) {
  // This finds the primary among the addresses of one name.
  auto connection = try_login(url, host, "read-write");
  // After a promotion, PgBouncer keeps reporting at login that its server is a standby.
  if (PQstatus(connection.get()) != CONNECTION_OK &&
      std::string_view(PQerrorMessage(connection.get())).contains("read-only")) {
    connection = try_login(url, host, "any");
  }
  if (PQstatus(connection.get()) != CONNECTION_OK) {
    return std::unexpected(connection_error(connection.get()));
  }
  return connection;
}

std::string pg_one_line(const char* message) {
  constexpr std::size_t kBytesMax = 600;
  std::string line;
  for (const char c : std::string_view(message == nullptr ? "" : message).substr(0, kBytesMax)) {
    if (c > ' ' && c <= '~') {
      line += c;
    } else if (!line.empty() && line.back() != ' ') {
      line += ' ';
    }
  }
  return line.substr(0, line.find_last_not_of(' ') + 1);
}

}  // namespace dexlock
