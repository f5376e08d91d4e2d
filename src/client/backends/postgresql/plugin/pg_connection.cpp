#include "client/backends/postgresql/plugin/pg_connection.hpp"

#include <fcntl.h>

#include <algorithm>
#include <array>
#include <system_error>
#include <utility>

#include "client/backends/postgresql/plugin/pg_errors.hpp"
#include "os/platform/quiet_thread.hpp"

namespace dexlock {
namespace {

// These start each pooled transaction, and their effect ends with it. They cannot be a part of the
// statement, because the server already waits for a locked table while it parses the statement.
// A database that is configured as read-only stays read-only.
constexpr std::array<const char*, 3> kPgPreamble{
    "SET transaction_isolation = 'read committed'", "SET transaction_read_only = off",
    "SELECT set_config('role', NULL, true), set_config('search_path', NULL, true), "
    "set_config('lock_timeout', '20ms', true), set_config('statement_timeout', NULL, true), "
    "set_config('transaction_read_only', set_config('default_transaction_read_only', NULL, true), "
    "true)"};

// A blocked statement returns its session to the pooler, and is sent again for this long.
constexpr std::chrono::milliseconds kPgBlockedLimit{2000};
constexpr std::chrono::milliseconds kPgBlockedPauseMin{100};
constexpr std::chrono::milliseconds kPgBlockedPauseMax{1000};
// While the standby is missing, a pooled commit keeps a session of the application for this long.
constexpr std::chrono::milliseconds kPgPooledStandbyWait{3500};
constexpr std::chrono::milliseconds kPgRereadPauseMax{500};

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

std::optional<Error> pg_error_of(const Result<PgOutcome>& outcome) {
  if (!outcome) {
    return outcome.error();
  }
  return outcome->error_code().empty()
             ? std::nullopt
             : std::optional(pg_statement_error(outcome->error_code(), outcome->error_text()));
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

PgConnection::PgConnection(PluginLoop& loop, const Result<PgLogin>& login, PgHealth& health,
                           std::function<void(const std::string&)> on_login,
                           ConnectionEvents events)
    : loop_(loop), events_(std::move(events)), health_(health) {
  if (!login) {
    loop_.soon(alive_.only([this, why = login.error()] { events_.on_end(why); }));
    return;
  }
  connector_ = std::make_unique<PgConnector>(
      loop_, *login, [this, on_login = std::move(on_login)](Result<PgSession> made) {
        if (!made) {
          give_up(made.error());
          return;
        }
        on_login(made->schema);
        start(std::move(*made));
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

void PgConnection::start(PgSession session) {
  connection_ = std::move(session.connection);
  is_pooled_ = session.is_pooled;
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
  if (!watch_ || PQsetnonblocking(connection_.get(), 1) != 0 ||
      PQenterPipelineMode(connection_.get()) != 1) {
    events_.on_end({Errc::io, "cannot watch the connection; check the limit on open files"});
    return;
  }
  await_input();
  if (is_pooled_ || session.has_synchronous_standby) {
    health_.end_postponement();
  }
  health_.on_login();
  events_.on_ready();
}

void PgConnection::send(PgStatement&& statement, std::function<void(PgOutcome)> handler) {
  statement_ = statement.compose ? statement.compose() : std::move(statement);
  if (statement_.text.empty()) {
    loop_.soon(alive_.only([handler = std::move(handler)] { handler({}); }));
    return;
  }
  handler_ = std::move(handler);
  sent_at_ = std::chrono::steady_clock::now();
  if (statement_.on_notification && is_pooled_) {
    statement_.text = "SELECT";
  } else if (statement_.on_notification) {
    on_notification_ = statement_.on_notification;
  }
  transmit();
}

// A null text adds no step.
bool PgConnection::queue(Step step, const char* text) {
  if (text == nullptr) {
    return true;
  }
  steps_.push_back(step);
  const std::string marked = std::string(kPgMark) + text;
  return PQsendQueryParams(connection_.get(), marked.c_str(), 0, nullptr, nullptr, nullptr, nullptr,
                           0) == 1;
}

bool PgConnection::queue_preamble() {
  const auto set = [this](const char* text) { return queue(Step::setting, text); };
  if ((is_pooled_ && !std::ranges::all_of(kPgPreamble, set)) ||
      (!statement_.before.empty() && !set(statement_.before.c_str()))) {
    return false;
  }
  // The server must send its health early, because the commit may never end.
  const char* query = health_.take_query();
  return queue(Step::cleanup, health_.take_cleanup()) && queue(Step::health, query) &&
         (query == nullptr || PQsendFlushRequest(connection_.get()) == 1);
}

bool PgConnection::queue_statement() {
  values_.clear();
  for (const std::string& value : statement_.parameters) {
    values_.push_back(value.c_str());
  }
  const int count = static_cast<int>(values_.size());
  PGconn* raw = connection_.get();
  const bool is_named = statement_.name != nullptr && !is_pooled_;
  if (is_named && !prepared_.contains(statement_.name)) {
    steps_.push_back(Step::prepare);
    if (PQsendPrepare(raw, statement_.name, (kPgMark + statement_.text).c_str(), 0, nullptr) != 1) {
      return false;
    }
  }
  const int sent = is_named ? PQsendQueryPrepared(raw, statement_.name, count, values_.data(),
                                                  nullptr, nullptr, 0)
                            : PQsendQueryParams(raw, (kPgMark + statement_.text).c_str(), count,
                                                nullptr, values_.data(), nullptr, nullptr, 0);
  return sent == 1;
}

// Everything up to the end of a pipeline is one transaction, and takes one round trip.
void PgConnection::transmit() {
  warning_.clear();
  steps_.clear();
  limit_pooled_wait();
  const bool is_sent =
      queue_preamble() && queue_statement() && PQpipelineSync(connection_.get()) == 1;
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

void PgConnection::await_input() {
  watch_->when_readable([this] {
    await_input();
    receive(std::chrono::milliseconds(1));
  });
}

void PgConnection::receive(std::chrono::milliseconds pause) {
  PGconn* raw = connection_.get();
  if (PQconsumeInput(raw) == 0) {
    end();
    return;
  }
  // Any read can leave a part of a TLS record in OpenSSL, where neither the socket nor libpq shows
  // it. So the reads continue, with growing pauses, until the reply is complete.
  if (handler_ && PQsslInUse(raw) != 0) {
    reread_ =
        loop_.after(pause, [this, pause] { receive(std::min(2 * pause, kPgRereadPauseMax)); });
  }
  // In a pipeline, a null result follows each statement. A second one means that nothing is left.
  for (int nulls = 0; handler_ && nulls < 2 && PQisBusy(raw) == 0;) {
    std::unique_ptr<PGresult, void (*)(PGresult*)> next(PQgetResult(raw), PQclear);
    nulls = next ? 0 : nulls + 1;
    if (PQresultStatus(next.get()) == PGRES_PIPELINE_SYNC) {
      on_result(std::exchange(result_, nullptr));
      break;
    }
    if (next && PQresultStatus(next.get()) != PGRES_PIPELINE_ABORTED) {
      on_step(std::move(next));
    }
  }
  while (PGnotify* notification = PQnotifies(raw)) {
    const std::unique_ptr<PGnotify, void (*)(void*)> owned(notification, PQfreemem);
    if (on_notification_ && *owned->extra != '\0') {
      on_notification_(owned->extra);
    }
  }
}

void PgConnection::on_step(std::shared_ptr<PGresult> result) {
  result_ = std::move(result);  // An error at the commit follows the statement's own result.
  if (steps_.empty()) {
    return;
  }
  const Step step = steps_.front();
  steps_.pop_front();
  const PgOutcome outcome{result_, "", is_pooled_, ""};
  if (step == Step::health || step == Step::cleanup) {
    step == Step::health ? health_.on_query(outcome) : health_.on_cleanup(outcome);
    must_repeat_ = !outcome.error_code().empty();
    limit_pooled_wait();
  } else if (step == Step::prepare && outcome.error_code().empty()) {
    prepared_.insert(statement_.name);
  }
}

// A pooler replaces its session when the client disconnects.
void PgConnection::limit_pooled_wait() {
  standby_limit_.reset();
  if (is_pooled_ && health_.lacks_standby()) {
    standby_limit_ = loop_.after(kPgPooledStandbyWait, [this] {
      give_up({Errc::no_quorum, kPgMissingStandby});
    });
  }
}

void PgConnection::on_result(std::shared_ptr<PGresult> result) {
  standby_limit_.reset();
  reread_.reset();
  if (std::exchange(must_repeat_, false)) {
    transmit();
    return;
  }
  const char* options = PQoptions(connection_.get());
  PgOutcome outcome{std::move(result), warning_, is_pooled_, options == nullptr ? "" : options};
  if (outcome.error_code().empty()) {
    std::exchange(handler_, nullptr)(std::move(outcome));
    return;
  }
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
    give_up(pg_statement_error(refuses_preamble ? "25006" : outcome.error_code(),
                               outcome.error_text()));
  } else if (is_pooled_ && outcome.error_code() == kPgLockTimeout && waited < kPgBlockedLimit) {
    retry_ = loop_.after(std::clamp(waited, kPgBlockedPauseMin, kPgBlockedPauseMax),
                         [this] { transmit(); });
  } else {
    std::exchange(handler_, nullptr)(std::move(outcome));
  }
}

void PgConnection::end() { give_up(pg_lost_connection(connection_.get())); }

void PgConnection::give_up(const Error& why) {
  watch_.reset();
  standby_limit_.reset();
  retry_.reset();
  reread_.reset();
  alive_.forget();
  events_.on_end(why);
}

}  // namespace dexlock
