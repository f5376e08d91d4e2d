// Tracks two problems that PostgreSQL does not report to a connected client: it is running out of
// connections, or commits are waiting for a synchronous standby that is not connected.
//
// Connections send the query ahead of another statement, so it costs no round trip. The results
// are only hints, and safety never depends on them. The query is slow in a new session, so the
// first one is postponed for a second, unless its result is needed sooner.
//
// Threads: the event loop's.
#pragma once

#include <chrono>

namespace dexlock {

struct PgOutcome;

// Every statement starts with this mark, so that clients cancel only the commits of dex-lock. A
// leading comment also keeps Pgpool-II from sending a SELECT to a standby.
inline constexpr const char* kPgMark = "/* dex-lock */ ";

class PgHealth {
 public:
  // Each function returns the text of a statement if it is due, and otherwise null.
  [[nodiscard]] const char* take_query();
  [[nodiscard]] const char* take_cleanup();

  void end_postponement();
  void on_login();
  void on_query(const PgOutcome& row);
  void on_cleanup(const PgOutcome& done);

  [[nodiscard]] bool is_postponed() const { return is_postponed_; }
  [[nodiscard]] bool is_short_of_connections() const { return is_short_; }
  // Returns true if connections are short, and this is not the only one that counts for the limit.
  [[nodiscard]] bool is_crowded() const { return is_crowded_; }
  // Returns true if the remaining connections are needed for the first waiters of each queue.
  [[nodiscard]] bool is_nearly_short() const { return is_nearly_short_; }
  // Returns true if the server can spare another connection, even if every other connection of
  // dex-lock is doubled at the same time. It is false while a new count is due after a login or
  // is on its way.
  [[nodiscard]] bool has_room() const { return has_room_; }
  // Returns false behind a pooler, and for a user who may not read the statistics.
  [[nodiscard]] bool counts_connections() const { return counts_connections_; }
  [[nodiscard]] bool lacks_standby() const { return lacks_standby_; }

 private:
  std::chrono::steady_clock::time_point next_query_;
  std::chrono::milliseconds period_{1000};
  bool is_postponed_ = true;
  bool may_query_ = true;
  bool may_clean_ = true;
  bool needs_cleanup_ = false;
  bool is_short_ = false;
  bool is_nearly_short_ = false;
  bool is_crowded_ = false;
  bool has_room_ = false;
  bool counts_connections_ = true;
  bool lacks_standby_ = false;
};

}  // namespace dexlock
