#include "client/backends/postgresql/plugin/pg_connection.hpp"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <system_error>
#include <utility>

#include "client/backends/postgresql/plugin/pg_login.hpp"
#include "os/platform/quiet_thread.hpp"

namespace dexlock {
namespace {

using Connected = std::shared_ptr<PGconn>;

// A pooler invents the process ID that it reports at login. Only a session of our own is changed.
// A null value selects the configured default of a setting, whatever another client has set.
constexpr const char* kPgSetup =
    "SELECT pg_is_in_recovery() OR set_config('default_transaction_read_only', NULL, true)::bool, "
    "CASE WHEN pg_backend_pid()::text = $1 THEN "
    "set_config('client_min_messages', 'warning', false) || "
    "set_config('default_transaction_isolation', 'read committed', false) || "
    "set_config('lock_timeout', '3s', false) END";

// These start each pooled transaction, and their effect ends with it. They cannot be a part of the
// statement, because the server already waits for a locked table while it parses the statement.
// A database that is configured as read-only stays read-only.
constexpr std::array<const char*, 3> kPgPreamble{
    "SET transaction_isolation = 'read committed'", "SET transaction_read_only = off",
    "SELECT set_config('role', NULL, true), set_config('search_path', NULL, true), "
    "set_config('lock_timeout', '20ms', true), set_config('statement_timeout', '4s', true), "
    "set_config('transaction_read_only', set_config('default_transaction_read_only', NULL, true), "
    "true)"};

// A blocked statement returns its session to the pooler, and is sent again for this long.
constexpr std::chrono::milliseconds kPgBlockedLimit{2000};
constexpr std::chrono::milliseconds kPgBlockedPauseMin{100};
constexpr std::chrono::milliseconds kPgBlockedPauseMax{1000};
constexpr std::string_view kPgLockTimeout = "55P03";
constexpr std::chrono::milliseconds kPgHostLimit{3000};

// No timeout ends a commit that waits for a standby, and a pooler replaces its session when the
// client gives up. A cancel request through PgBouncer can hit another client or crash it in some
// releases. Instead, each new connection cancels the commits that dex-lock has abandoned.
constexpr const char* kPgPooledMark = "/* dex-lock */ ";
constexpr const char* kPgCancelAbandoned =
    "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND "
    "usename = session_user AND datname = current_database() AND starts_with(query, $1) AND "
    "query_start < now() - $2::interval";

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

Error statement_error(const PgOutcome& outcome) {
  const std::string_view code = outcome.error_code();
  const std::string why = outcome.error_text();
  if (code == "42501") {
    return {Errc::not_permitted, why +
                                     "; have an administrator grant access, and create the table "
                                     "if there is none, as in docs/postgresql.md"};
  }
  if (code == "42P01") {
    return {Errc::store_gone, "the table dex_lock was dropped or moved"};
  }
  if (code == kPgLockTimeout) {
    return {Errc::no_quorum,
            "another transaction keeps dex_lock or one of its rows locked; check the synchronous "
            "standby, "
            "and look for open transactions in pg_stat_activity"};
  }
  if (code == "53100") {
    return {Errc::store_full, why + "; free some space on the database's disk"};
  }
  const bool is_lasting =
      code.starts_with("42") || code.starts_with("3F") || code.starts_with("0A");
  return {is_lasting ? Errc::bad_config : Errc::no_quorum,
          why + (is_lasting ? "; see the requirements in docs/postgresql.md" : "")};
}

}  // namespace

std::optional<Error> pg_error_of(const Result<PgOutcome>& outcome) {
  if (!outcome) {
    return outcome.error();
  }
  return outcome->error_code().empty() ? std::nullopt : std::optional(statement_error(*outcome));
}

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
  return pg_one_line(primary != nullptr ? primary : PQresultErrorMessage(result.get()));
}

std::string PgOutcome::at(int row, int column) const {
  const bool exists = row < rows() && column < PQnfields(result.get());
  return exists ? PQgetvalue(result.get(), row, column) : "";
}

bool PgOutcome::has_affected_rows() const {
  const std::string_view count = PQcmdTuples(result.get());
  return !count.empty() && count != "0";
}

PgConnection::PgConnection(PluginLoop& loop, const Result<PgAddress>& address,
                           ConnectionEvents events)
    : loop_(loop), events_(std::move(events)), address_(address.value_or(PgAddress())) {
  if (address) {
    connect();
  } else {
    loop_.soon(alive_.only([this, why = address.error()] { events_.on_end(why); }));
  }
}

void PgConnection::connect() {
  const auto then = alive_.only([this](const Result<Connected>& connected) {
    connected ? start(*connected) : give_up(connected.error());
  });
  loop_.in_background([url = address_.url, host = address_.hosts[host_], then,
                       wanted = std::weak_ptr(is_wanted_)]() -> std::function<void()> {
    if (wanted.expired()) {
      return {};
    }
    return [then = then, connected = pg_log_in(url, host)]() mutable { then(connected); };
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
          pg_one_line(PQresultErrorField(notice, PG_DIAG_MESSAGE_PRIMARY));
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
  const bool is_last = host_ + 1 == address_.hosts.size();
  setup_limit_ =
      loop_.after(is_last ? kCallLimit : kPgHostLimit, [this] { give_up(no_answer_error()); });
  is_pooled_ = false;
  result_.reset();
  send({kPgSetup, {std::to_string(PQbackendPID(connection_.get()))}},
       [this](const PgOutcome& outcome) { on_setup(outcome); });
}

void PgConnection::on_setup(const PgOutcome& outcome) {
  is_pooled_ = outcome.at(0, 1).empty();
  if (outcome.at(0, 0) == "t") {
    give_up({Errc::no_quorum, "the session is read-only on " +
                                  pg_one_line(PQhost(connection_.get())) + ", port " +
                                  pg_one_line(PQport(connection_.get())) + kPgCheckPrimary});
  } else if (!is_pooled_) {
    become_ready();
  } else if (PQenterPipelineMode(connection_.get()) == 1) {
    send({kPgCancelAbandoned, {kPgPooledMark, std::to_string(kCallLimit.count()) + " ms"}},
         [this](const PgOutcome&) { become_ready(); });
  } else {
    end();
  }
}

void PgConnection::become_ready() {
  setup_limit_.reset();
  is_ready_ = true;
  events_.on_ready();
}

void PgConnection::send(PgStatement statement, std::function<void(PgOutcome)> handler) {
  statement_ = std::move(statement);
  handler_ = std::move(handler);
  if (is_pooled_) {
    statement_.text.insert(0, kPgPooledMark);
    sent_at_ = std::chrono::steady_clock::now();
  }
  if (statement_.on_notification) {
    on_notification_ = statement_.on_notification;
  }
  transmit();
}

bool PgConnection::send_preamble() {
  const auto queue = [this](const char* text) {
    return PQsendQueryParams(connection_.get(), text, 0, nullptr, nullptr, nullptr, nullptr, 0) ==
           1;
  };
  return std::ranges::all_of(kPgPreamble, queue) &&
         (statement_.before.empty() || queue(statement_.before.c_str()));
}

// Everything up to the end of a pipeline is one transaction, and takes one round trip.
void PgConnection::transmit() {
  if (is_pooled_ && !send_preamble()) {
    loop_.soon(alive_.only([this] { end(); }));
    return;
  }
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
  const bool is_sent = sent == 1 && (!is_pooled_ || PQpipelineSync(raw) == 1);
  is_sent ? flush() : loop_.soon(alive_.only([this] { end(); }));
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
  // In a pipeline, a null result follows each statement. A second one means that nothing is left.
  for (int nulls = 0; handler_ && nulls < 2 && PQisBusy(raw) == 0;) {
    std::shared_ptr<PGresult> next(PQgetResult(raw), PQclear);
    nulls = next ? 0 : nulls + 1;
    if (is_pooled_ ? PQresultStatus(next.get()) == PGRES_PIPELINE_SYNC : !next) {
      on_result(std::exchange(result_, nullptr));
      break;
    }
    if (next && PQresultStatus(next.get()) != PGRES_PIPELINE_ABORTED) {
      result_ = std::move(next);  // An error at the commit follows the statement's own result.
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
  const char* options = PQoptions(connection_.get());
  PgOutcome outcome{std::move(result), warning_, is_pooled_, options == nullptr ? "" : options};
  // A standby refuses the preamble's SET in this function. Its name is never translated.
  const bool refuses_preamble =
      outcome.error_code() == "0A000" &&
      pg_one_line(PQresultErrorField(outcome.result.get(), PG_DIAG_SOURCE_FUNCTION)) ==
          "call_bool_check_hook";
  const auto waited =
      std::chrono::ceil<std::chrono::milliseconds>(std::chrono::steady_clock::now() - sent_at_);
  // These mean that the server is a standby now, or that a pooler has changed the session.
  constexpr std::array<std::string_view, 3> kNeedsNewConnection{"25006", "55000", "26000"};
  if (outcome.error_code() == "55000" && outcome.error_text().contains("wal_level")) {
    give_up({Errc::bad_config, "this database does not show its timeline (" + outcome.error_text() +
                                   "); see the requirements in docs/postgresql.md"});
  } else if (refuses_preamble ||
             std::ranges::count(kNeedsNewConnection, outcome.error_code()) > 0) {
    give_up({Errc::no_quorum, outcome.error_text() + kPgCheckPrimary});
  } else if (is_pooled_ && outcome.error_code() == kPgLockTimeout && waited < kPgBlockedLimit) {
    retry_ = loop_.after(std::clamp(waited, kPgBlockedPauseMin, kPgBlockedPauseMax),
                         [this] { transmit(); });
  } else if (is_preparing_ && outcome.error_code().empty()) {
    prepared_.insert(statement_.name);
    transmit();
  } else {
    std::exchange(handler_, nullptr)(std::move(outcome));
  }
}

void PgConnection::end() {
  give_up({Errc::no_quorum,
           "the connection was lost (" + pg_one_line(PQerrorMessage(connection_.get())) + ")"});
}

// Until the connection is ready, the next host of the URL gets its turn.
void PgConnection::give_up(Error why) {
  watch_.reset();
  setup_limit_.reset();
  retry_.reset();
  alive_.forget();
  if (!is_ready_ && why.code == Errc::no_quorum && host_ + 1 < address_.hosts.size()) {
    earlier_failures_ += why.text.substr(0, why.text.rfind(';')) + "; ";
    ++host_;
    connect();
    return;
  }
  why.text.insert(0, is_ready_ ? "" : earlier_failures_);
  events_.on_end(why);
}

}  // namespace dexlock
