// One connection to PostgreSQL on the event loop. Each statement takes one round trip.
//
// Behind a pooler, other clients use the same sessions. Each transaction there starts by overriding
// their settings, and leaves none of its own behind.
//
// Threads: the event loop's.
#pragma once

#include <libpq-fe.h>

#include <chrono>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "client/backends/postgresql/plugin/pg_address.hpp"
#include "client/backends/postgresql/plugin/pg_connector.hpp"
#include "client/backends/postgresql/plugin/pg_health.hpp"
#include "net/call_pool.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock {

// A statement runs as a transaction of its own.
struct PgStatement {
  std::string text;
  std::vector<std::string> parameters = {};
  const char* name = nullptr;  // A statement with a name is prepared, except behind a pooler.
  // If this is set, the connection reports notifications, and then its own end as an empty text.
  // Behind a pooler, the statement is skipped, because other clients would get its session.
  std::function<void(std::string_view)> on_notification = {};
  std::string before = {};  // This runs first, in the same transaction.
  // If this is set, it supplies the statement once a connection is free. If that statement has no
  // text, nothing is sent and the outcome is empty.
  std::function<PgStatement()> compose = {};
};

struct PgOutcome {
  std::shared_ptr<PGresult> result;
  std::string warning;
  bool is_pooled = false;
  std::string options;  // libpq took this parameter from the URL, a service file or PGOPTIONS.

  [[nodiscard]] std::string_view error_code() const;  // This is empty after a success.
  [[nodiscard]] std::string error_text() const;
  [[nodiscard]] int rows() const { return PQntuples(result.get()); }
  [[nodiscard]] std::string at(int row, int column) const;  // NULL is an empty text.
  [[nodiscard]] bool has_affected_rows() const;
};

// Returns nothing if the statement has succeeded.
[[nodiscard]] std::optional<Error> pg_error_of(const Result<PgOutcome>& outcome);

class PgConnection {
 public:
  using Request = PgStatement;
  using Response = PgOutcome;

  // `on_login` receives PgSession::schema before the connection is ready.
  PgConnection(PluginLoop& loop, const Result<PgLogin>& login, PgHealth& health,
               std::function<void(const std::string&)> on_login, ConnectionEvents events);
  PgConnection(const PgConnection&) = delete;
  PgConnection& operator=(const PgConnection&) = delete;
  ~PgConnection();

  void send(PgStatement&& statement, std::function<void(PgOutcome)> handler);
  [[nodiscard]] bool is_listening() const { return on_notification_ != nullptr; }
  // While the connection is being made, this describes the attempts if one of them has failed.
  [[nodiscard]] std::string login_failures() const {
    return connector_ ? connector_->failures() : "";
  }

 private:
  // These steps can precede the statement in its pipeline. Each one has a result.
  enum class Step { setting, health, cleanup, prepare };

  void start(PgSession session);
  [[nodiscard]] bool queue(Step step, const char* text);
  [[nodiscard]] bool queue_preamble();
  [[nodiscard]] bool queue_statement();
  void transmit();
  void flush();
  void await_input();
  void receive(std::chrono::milliseconds pause);
  void on_step(std::shared_ptr<PGresult> result);
  void limit_pooled_wait();
  void on_result(std::shared_ptr<PGresult> result);
  void end();
  void give_up(const Error& why);

  PluginLoop& loop_;
  const ConnectionEvents events_;
  PgHealth& health_;
  std::unique_ptr<PgConnector> connector_;
  std::shared_ptr<PGconn> connection_;
  UniqueFd socket_;
  std::unique_ptr<PluginWatch> watch_;
  PluginLoop::Timer standby_limit_;
  bool is_pooled_ = false;
  std::vector<const char*> values_;
  std::set<std::string, std::less<>> prepared_;
  PgStatement statement_;
  std::chrono::steady_clock::time_point sent_at_;
  PluginLoop::Timer retry_;
  PluginLoop::Timer reread_;
  std::deque<Step> steps_;
  bool must_repeat_ = false;  // An optional step has failed, so the statement has not run.
  std::function<void(PgOutcome)> handler_;
  std::function<void(std::string_view)> on_notification_;
  std::shared_ptr<PGresult> result_;
  std::string warning_;
  Alive alive_;
};

}  // namespace dexlock
