#include "client/backends/postgresql/plugin/pg_health.hpp"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "client/backends/postgresql/plugin/pg_connection.hpp"

namespace dexlock {
namespace {

// The first six columns are the connections and their limit for the server, the user and the
// database. The next one may count too many standbys, but never too few. The last one counts the
// connections of dex-lock. Every user can see all this. The functions are much cheaper in a new
// session than the views that are built on them.
constexpr const char* kPgHealthQuery =
    "SELECT count(datid), current_setting('max_connections')::int - "
    "current_setting('superuser_reserved_connections')::int - "
    "coalesce(current_setting('reserved_connections', true)::int, 0), "
    "count(datid) FILTER (WHERE pg_get_userbyid(usesysid) = session_user), "
    "(SELECT rolconnlimit FROM pg_roles WHERE rolname = session_user), "
    "count(datid) FILTER (WHERE datid = "
    "(SELECT oid FROM pg_database WHERE datname = current_database())), "
    "(SELECT datconnlimit FROM pg_database WHERE datname = current_database()), "
    "current_setting('synchronous_standby_names') <> '' AND "
    "count(*) FILTER (WHERE pid = ANY (ARRAY(SELECT pid FROM pg_stat_get_wal_senders())) AND "
    "(strpos(current_setting('synchronous_standby_names'), '*') > 0 OR "
    "strpos(lower(current_setting('synchronous_standby_names')), lower(application_name)) > 0)) < "
    "coalesce(substring(current_setting('synchronous_standby_names'), "
    "'^[A-Za-z ]*([0-9]+) *[(]')::int, 1), "
    "count(datid) FILTER (WHERE application_name = 'dex-lock' OR "
    "starts_with(query, '/* dex-lock */ ')) "
    "FROM pg_stat_get_activity(NULL)";
constexpr int kPgStandbyColumn = 6;
constexpr int kPgPeersColumn = 7;

// No timeout ends a commit that waits for a standby, even after its client has gone. A cancel
// request through PgBouncer can hit another client or crash it in some releases. Instead, the next
// client cancels such commits, but only while the standby is missing and not merely slow.
constexpr const char* kPgCancelAbandoned =
    "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep' AND "
    "usename = session_user AND datname = current_database() AND "
    "starts_with(query, '/* dex-lock */ ') AND query_start < now() - interval '3 s'";

// The cost of the query grows with the number of connections, and so does its period.
constexpr std::chrono::milliseconds kPgHealthPeriod{1000};
constexpr std::chrono::milliseconds kPgHealthPeriodPerConnection{20};

// Waiters leave a quarter of the connections free, within these bounds. Those that are far back in
// their queue leave twice as many.
constexpr long kPgSpareMin = 2;
constexpr long kPgSpareMax = 25;

}  // namespace

const char* PgHealth::take_query() {
  const auto now = std::chrono::steady_clock::now();
  if (!may_query_ || now < next_query_) {
    return nullptr;
  }
  is_postponed_ = false;
  next_query_ = now + period_;
  has_room_ = !counts_connections_;
  return kPgHealthQuery;
}

const char* PgHealth::take_cleanup() {
  return std::exchange(needs_cleanup_, false) && may_clean_ ? kPgCancelAbandoned : nullptr;
}

void PgHealth::end_postponement() {
  if (std::exchange(is_postponed_, false)) {
    next_query_ = {};
  }
}

void PgHealth::on_login() {
  using Clock = std::chrono::steady_clock;
  next_query_ = is_postponed_ ? Clock::now() + kPgHealthPeriod : Clock::time_point();
  has_room_ = !counts_connections_;
  may_query_ = true;
  may_clean_ = true;
  needs_cleanup_ = false;
  lacks_standby_ = false;
}

// An administrator may have revoked the access to the statistics, which locks do not need.
void PgHealth::on_query(const PgOutcome& row) {
  const auto number = [&row](int column) {
    return std::strtol(row.at(0, column).c_str(), nullptr, 10);
  };
  may_query_ = row.error_code().empty();
  period_ = kPgHealthPeriod + kPgHealthPeriodPerConnection * number(0);
  lacks_standby_ = row.at(0, kPgStandbyColumn) == "t";
  needs_cleanup_ = lacks_standby_;
  counts_connections_ = may_query_ && !row.is_pooled;
  is_short_ = is_nearly_short_ = is_crowded_ = false;
  has_room_ = true;
  for (int column = 0; column < kPgStandbyColumn && !row.is_pooled; column += 2) {
    const long limit = number(column + 1);
    const long spare = std::clamp(limit / 4, kPgSpareMin, kPgSpareMax);
    is_short_ |= limit > 0 && limit - number(column) < spare;
    is_crowded_ |= limit > 0 && limit - number(column) < spare && number(column) > 1;
    is_nearly_short_ |= limit > 0 && limit - number(column) < 2 * spare;
    const long peers = std::min(number(kPgPeersColumn), number(column));
    has_room_ &= limit <= 0 || limit - number(column) - peers >= spare;
  }
}

void PgHealth::on_cleanup(const PgOutcome& done) { may_clean_ = done.error_code().empty(); }

}  // namespace dexlock
