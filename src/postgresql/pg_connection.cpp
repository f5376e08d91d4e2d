#include "postgresql/pg_connection.hpp"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <system_error>
#include <utility>

#include "platform/quiet_thread.hpp"

namespace dexlock {
namespace {

std::string one_line(const char* message) {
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

// libpq has no error codes for a failed connection.
Error connection_error(const PGconn* connection) {
  const std::string why = one_line(PQerrorMessage(connection));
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
  if (says({"too many", "connection slots", "no more connections"})) {
    return {Errc::no_quorum, why + "; raise the connection limit, or connect through PgBouncer"};
  }
  return {Errc::no_quorum, why + "; check that the URL leads to the running primary"};
}

using Connected = std::shared_ptr<PGconn>;

Result<Connected> connect_blocking(const std::string& url) {
  // libpq's message about a malformed URL could quote the password.
  PQconninfoOption* parsed = PQconninfoParse(url.c_str(), nullptr);
  if (parsed == nullptr) {
    return fail(Errc::bad_config,
                "libpq cannot parse the URL; check its parameters, and percent-encode special "
                "characters");
  }
  PQconninfoFree(parsed);
  // The URL comes last, so it overrides these settings. A null value is ignored.
  const std::array<const char*, 5> keys{"connect_timeout", "target_session_attrs",
                                        "fallback_application_name", "dbname", nullptr};
  const std::array<const char*, 5> values{
      std::getenv("PGCONNECT_TIMEOUT") == nullptr ? "3" : nullptr, "read-write", "dex-lock",
      url.c_str(), nullptr};
  std::shared_ptr<PGconn> connection(PQconnectdbParams(keys.data(), values.data(), 1), PQfinish);
  if (PQstatus(connection.get()) != CONNECTION_OK) {
    return std::unexpected(connection_error(connection.get()));
  }
  return connection;
}

// PQcancel has no timeout, so it must not block the thread that makes the next connection.
void cancel_statement(PGconn* connection) {
  try {
    start_quiet_thread([cancel = std::shared_ptr<PGcancel>(PQgetCancel(connection), PQfreeCancel)] {
      std::array<char, 256> error{};
      PQcancel(cancel.get(), error.data(), error.size());
    }).detach();
  } catch (const std::system_error&) {
    return;  // No thread is available, so the statement runs to its end.
  }
}

}  // namespace

std::string_view PgOutcome::error_code() const {
  const ExecStatusType status = PQresultStatus(result.get());
  if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK) {
    return {};
  }
  const char* code = PQresultErrorField(result.get(), PG_DIAG_SQLSTATE);
  return code == nullptr ? "08000" : code;
}

std::string PgOutcome::error_text() const {
  const char* primary = PQresultErrorField(result.get(), PG_DIAG_MESSAGE_PRIMARY);
  return one_line(primary != nullptr ? primary : PQresultErrorMessage(result.get()));
}

std::string PgOutcome::at(int row, int column) const {
  const bool exists = row < rows() && column < PQnfields(result.get());
  return exists ? PQgetvalue(result.get(), row, column) : "";
}

bool PgOutcome::has_affected_rows() const {
  const std::string_view count = PQcmdTuples(result.get());
  return !count.empty() && count != "0";
}

PgConnection::PgConnection(PluginLoop& loop, const std::string& url, ConnectionEvents events)
    : loop_(loop), events_(std::move(events)) {
  const auto then = alive_.only([this](const Result<Connected>& connected) {
    connected ? start(*connected) : events_.on_end(connected.error());
  });
  loop_.in_background([url, then, wanted = std::weak_ptr(is_wanted_)]() -> std::function<void()> {
    if (wanted.expired()) {
      return {};
    }
    return [then = then, connected = connect_blocking(url)]() mutable { then(connected); };
  });
}

// A commit that waits for a missing standby would keep its row locked and its server process alive.
PgConnection::~PgConnection() {
  if (handler_ && watch_ && !is_pooled_) {
    cancel_statement(connection_.get());
  }
  watch_.reset();
  if (on_notification_) {
    on_notification_({});
  }
}

void PgConnection::start(std::shared_ptr<PGconn> connection) {
  connection_ = std::move(connection);
  const PQnoticeReceiver note_warning = [](void* self, const PGresult* notice) {
    const char* severity = PQresultErrorField(notice, PG_DIAG_SEVERITY_NONLOCALIZED);
    if (severity != nullptr && std::string_view(severity) == "WARNING") {
      static_cast<PgConnection*>(self)->warning_ =
          one_line(PQresultErrorField(notice, PG_DIAG_MESSAGE_PRIMARY));
    }
  };
  PQsetNoticeReceiver(connection_.get(), note_warning, this);
  // libpq closes its own descriptor whenever the connection fails.
  socket_ = UniqueFd(::fcntl(PQsocket(connection_.get()), F_DUPFD_CLOEXEC, 3));
  watch_ = socket_.get() >= 0 ? loop_.watch(socket_.get()) : nullptr;
  if (!watch_ || PQsetnonblocking(connection_.get(), 1) != 0) {
    events_.on_end({Errc::io, "cannot watch the connection; check the limit on open files"});
    return;
  }
  watch_->when_readable([this] { receive(); });
  // A pooler invents the process ID that it reports at login.
  setup_limit_ = loop_.after(kCallLimit, [this] { events_.on_end(no_answer_error()); });
  const PgStatement setup{
      "SELECT set_config('client_min_messages', 'warning', false), "
      "set_config('lock_timeout', '3s', false) WHERE pg_backend_pid()::text = $1",
      {std::to_string(PQbackendPID(connection_.get()))}};
  send(setup, [this](const PgOutcome& outcome) {
    setup_limit_.reset();
    is_pooled_ = outcome.rows() == 0;
    events_.on_ready();
  });
}

void PgConnection::send(PgStatement statement, std::function<void(PgOutcome)> handler) {
  statement_ = std::move(statement);
  handler_ = std::move(handler);
  if (statement_.on_notification) {
    on_notification_ = statement_.on_notification;
  }
  transmit();
}

void PgConnection::transmit() {
  std::vector<const char*> values;
  values.reserve(statement_.parameters.size());
  for (const std::string& value : statement_.parameters) {
    values.push_back(value.c_str());
  }
  const int count = static_cast<int>(values.size());
  PGconn* raw = connection_.get();
  const bool is_named = statement_.name != nullptr && !is_pooled_;
  is_preparing_ = is_named && !prepared_.contains(statement_.name);
  const int sent =
      is_preparing_ ? PQsendPrepare(raw, statement_.name, statement_.text.c_str(), 0, nullptr)
      : is_named
          ? PQsendQueryPrepared(raw, statement_.name, count, values.data(), nullptr, nullptr, 0)
          : PQsendQueryParams(raw, statement_.text.c_str(), count, nullptr, values.data(), nullptr,
                              nullptr, 0);
  warning_.clear();
  sent == 1 ? flush() : loop_.soon(alive_.only([this] { end(); }));
}

void PgConnection::flush() {
  const int left = PQflush(connection_.get());
  if (left > 0 && watch_) {
    watch_->when_writable([this] { flush(); });
  } else if (left < 0) {
    loop_.soon(alive_.only([this] { end(); }));
  }
}

void PgConnection::receive() {
  // A TLS record can be larger than what one call consumes, and the socket does not show the rest.
  constexpr int kReadsMax = 3;
  PGconn* raw = connection_.get();
  for (int read = 0; read < kReadsMax && (read == 0 || PQisBusy(raw) != 0); ++read) {
    if (PQconsumeInput(raw) == 0) {
      end();
      return;
    }
  }
  watch_->when_readable([this] { receive(); });
  while (handler_ && PQisBusy(raw) == 0) {
    if (PGresult* next = PQgetResult(raw)) {
      result_.reset(next, PQclear);  // An error at the commit follows the statement's own result.
    } else {
      on_result(std::exchange(result_, nullptr));
      break;
    }
  }
  while (PGnotify* notification = PQnotifies(raw)) {
    const std::unique_ptr<PGnotify, void (*)(void*)> owned(notification, PQfreemem);
    if (on_notification_ && *owned->extra != '\0') {
      on_notification_(owned->extra);
    }
  }
}

void PgConnection::on_result(std::shared_ptr<PGresult> result) {
  PgOutcome outcome{std::move(result), warning_, is_pooled_};
  // These mean that the server is a standby now, or that a pooler has changed the session.
  constexpr std::array<std::string_view, 3> kNeedsNewConnection{"25006", "55000", "26000"};
  if (outcome.error_code() == "55000" && outcome.error_text().contains("wal_level")) {
    watch_.reset();
    events_.on_end({Errc::bad_config, "this database does not show its timeline (" +
                                          outcome.error_text() +
                                          "); see the requirements in docs/postgresql.md"});
  } else if (std::ranges::count(kNeedsNewConnection, outcome.error_code()) > 0) {
    watch_.reset();
    events_.on_end({Errc::no_quorum,
                    outcome.error_text() + "; check that the URL leads to the running primary"});
  } else if (is_preparing_ && outcome.error_code().empty()) {
    prepared_.insert(statement_.name);
    transmit();
  } else {
    std::exchange(handler_, nullptr)(std::move(outcome));
  }
}

void PgConnection::end() {
  watch_.reset();
  events_.on_end({Errc::no_quorum,
                  "the connection was lost (" + one_line(PQerrorMessage(connection_.get())) + ")"});
}

}  // namespace dexlock
