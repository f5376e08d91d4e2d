#include "client/backends/postgresql/plugin/pg_login.hpp"

#include <poll.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <string_view>
#include <utility>

#include "client/backends/postgresql/plugin/pg_errors.hpp"
#include "client/backends/postgresql/plugin/pg_health.hpp"
#include "client/backends/postgresql/plugin/pg_table.hpp"

namespace dexlock {
namespace {

using PgClock = std::chrono::steady_clock;

// A pooler invents the process ID that it reports at login. Only a session of our own is changed.
// A null value selects the configured default of a setting, whatever another client has set.
constexpr const char* kPgSetup =
    "SELECT pg_is_in_recovery() OR set_config('default_transaction_read_only', NULL, true)::bool, "
    "CASE WHEN pg_backend_pid()::text = $1 THEN "
    "set_config('client_min_messages', 'warning', false) || "
    "set_config('default_transaction_isolation', 'read committed', false) || "
    "set_config('lock_timeout', '3s', false) END, to_regproc('aurora_version') IS NOT NULL, "
    "current_setting('synchronous_standby_names') <> ''";

// Returns false if the login was canceled or the deadline has passed. With TLS, it also returns
// after a short time, because the socket does not show the rest of a record that libpq has started.
bool await_pg_socket(PGconn* connection, bool writes, int canceled,
                     PgClock::time_point until = PgClock::time_point::max()) {
  const bool may_hide_input = !writes && PQsslInUse(connection) != 0;
  const PgClock::duration step =
      may_hide_input ? std::chrono::milliseconds(50) : std::chrono::hours(1);
  std::array<pollfd, 2> watched{
      {{PQsocket(connection), static_cast<short>(writes ? POLLOUT : POLLIN), 0},
       {canceled, POLLIN, 0}}};
  for (auto now = PgClock::now(); now < until; now = PgClock::now()) {
    const auto wait = std::chrono::ceil<std::chrono::milliseconds>(std::min(until - now, step));
    if (::poll(watched.data(), watched.size(), static_cast<int>(wait.count())) > 0 ||
        may_hide_input) {
      return watched[1].revents == 0;
    }
  }
  return false;
}

std::shared_ptr<PGconn> try_login(const std::string& url, const PgHost& host, const char* password,
                                  int canceled) {
  const auto until = host.connect_timeout.count() > 0 ? PgClock::now() + host.connect_timeout
                                                      : PgClock::time_point::max();
  // kPgSetup finds the primary, because PgBouncer reports an outdated role after a promotion.
  const std::string selected = host.selected_in(url);
  const std::array<const char*, 5> keys{"fallback_application_name", "dbname", "password",
                                        "target_session_attrs", nullptr};
  const std::array<const char*, 5> values{"dex-lock", selected.c_str(), password, "any", nullptr};
  std::shared_ptr<PGconn> connection(PQconnectStartParams(keys.data(), values.data(), 1), PQfinish);
  PGconn* raw = connection.get();
  const PQnoticeReceiver ignore = [](void*, const PGresult*) {};
  PQsetNoticeReceiver(raw, ignore, nullptr);
  PQsetErrorVerbosity(raw, PQERRORS_VERBOSE);
  auto step = PGRES_POLLING_WRITING;
  while (PQstatus(raw) != CONNECTION_OK && PQstatus(raw) != CONNECTION_BAD &&
         await_pg_socket(raw, step == PGRES_POLLING_WRITING, canceled, until)) {
    step = PQconnectPoll(raw);
  }
  PQsetErrorVerbosity(raw, PQERRORS_DEFAULT);
  return connection;
}

// Certificates and ~/.pgpass normally have a name without its final dot.
bool may_work_without_dot(const PgHost& host, const PGconn* failed) {
  return host.name.ends_with('.') && !host.address.empty() && PQstatus(failed) == CONNECTION_BAD &&
         (PQconnectionNeedsPassword(failed) != 0 ||
          std::string_view(PQerrorMessage(failed)).contains("does not match host name"));
}

Result<PgSession> set_up_session(std::shared_ptr<PGconn> connection, const PgHost& host,
                                 const std::optional<std::string>& lock_schema, int canceled) {
  PGconn* raw = connection.get();
  const std::string process = std::to_string(PQbackendPID(raw));
  const std::array<const char*, 2> values{process.c_str(), lock_schema ? lock_schema->c_str() : ""};
  const std::string query =
      std::string(kPgMark) + kPgSetup + (lock_schema ? pg_table_schema_column() : "");
  bool is_open = PQsendQueryParams(raw, query.c_str(), lock_schema ? 2 : 1, nullptr, values.data(),
                                   nullptr, nullptr, 0) == 1;
  std::shared_ptr<PGresult> row;
  while (is_open) {
    if (PQisBusy(raw) != 0) {
      is_open = await_pg_socket(raw, false, canceled) && PQconsumeInput(raw) == 1;
    } else if (PGresult* next = PQgetResult(raw)) {
      row.reset(next, PQclear);
    } else {
      break;
    }
  }
  if (!is_open || PQstatus(raw) != CONNECTION_OK) {
    return std::unexpected(pg_lost_connection(raw));
  }
  const bool has_row = PQntuples(row.get()) == 1 && PQnfields(row.get()) == (lock_schema ? 5 : 4);
  if (!has_row && lock_schema) {  // A failed search has also undone the setup.
    return set_up_session(std::move(connection), host, std::nullopt, canceled);
  }
  if (has_row && *PQgetvalue(row.get(), 0, 2) == 't') {
    return fail(
        Errc::bad_config,
        "Amazon Aurora is not supported, because dex-lock cannot rely on its timeline to "
        "detect a failover; keep the locks in another store, such as RDS for PostgreSQL or S3");
  }
  if (has_row && *PQgetvalue(row.get(), 0, 0) == 't') {
    return fail(Errc::no_quorum, "the session is read-only on " + host.shown() + kPgCheckPrimary);
  }
  return PgSession{std::move(connection), !has_row || PQgetisnull(row.get(), 0, 1) == 1,
                   has_row && lock_schema ? PQgetvalue(row.get(), 0, 4) : "",
                   has_row && *PQgetvalue(row.get(), 0, 3) == 't'};
}

}  // namespace

Result<PgSession> pg_log_in(const PgLogin& login, const PgHost& host, int canceled) {
  auto connection = try_login(login.url, host, "", canceled);
  if (may_work_without_dot(host, connection.get())) {
    PgHost undotted = host;
    undotted.name.pop_back();
    connection = try_login(login.url, undotted, PQpass(connection.get()), canceled);
  }
  if (PQstatus(connection.get()) == CONNECTION_BAD) {
    return std::unexpected(pg_login_error(connection.get()));
  }
  if (PQstatus(connection.get()) != CONNECTION_OK) {
    return fail(Errc::no_quorum, "connect_timeout expired for " + host.shown() +
                                     "; check the server and the network, or raise that limit");
  }
  return set_up_session(std::move(connection), host, login.lock_schema, canceled);
}

}  // namespace dexlock
