#include "client/backends/postgresql/plugin/pg_connection_use.hpp"

namespace dexlock {
namespace {

// The calls of one request follow each other within this time, and share a connection.
constexpr std::chrono::milliseconds kPgLinger{20};
// A client without a lock is idle after this long without a call. An observer polls more often.
constexpr std::chrono::seconds kPgIdleAfter{2};
// The server can fill up while a client is idle, so the client counts the connections this often.
constexpr std::chrono::seconds kPgIdleCountPeriod{10};
// After this long, an idle client disconnects, so that a serverless database can suspend.
constexpr std::chrono::minutes kPgLongIdle{1};

}  // namespace

bool PgConnectionUse::must_disconnect() const {
  return (role_ == Role::waiter && health_.is_nearly_short()) ||
         (role_ == Role::next_waiter && health_.is_short_of_connections());
}

bool PgConnectionUse::is_asleep() const {
  return !is_holder() && Clock::now() >= active_at_ + kPgLongIdle;
}

void PgConnectionUse::on_activity() {
  active_at_ = Clock::now();
  if (role_ == Role::waiter || role_ == Role::next_waiter) {
    health_.end_postponement();
  }
  count_due_ = health_.is_postponed() ? active_at_ : active_at_ + kPgIdleCountPeriod;
  if (health_.is_short_of_connections()) {
    pool_.close_spare_connections();
  }
  linger_.reset();
  if (must_disconnect()) {
    linger_ = loop_.after(kPgLinger, [this] {
      if (pool_.is_idle()) {
        pool_.renew_connections();
      }
    });
  }
  // An earlier timer sets itself again, so a busy client does not pay for one with each call.
  if (!is_holder() && check_due_ > active_at_ + kPgIdleAfter) {
    check_after(kPgIdleAfter);
  }
}

void PgConnectionUse::check_after(Clock::duration pause) {
  check_due_ = Clock::now() + pause;
  check_ = loop_.after(std::chrono::ceil<std::chrono::milliseconds>(pause),
                       [this] { check_idle_connection(); });
}

void PgConnectionUse::check_idle_connection() {
  check_due_ = Clock::time_point::max();
  const auto now = Clock::now();
  if (is_holder()) {
    return;
  }
  if (!pool_.is_idle()) {
    check_after(kPgIdleAfter);
  } else if (now < active_at_ + kPgIdleAfter) {
    check_after(active_at_ + kPgIdleAfter - now);
  } else if (is_asleep() || (health_.counts_connections() && health_.is_crowded())) {
    pool_.renew_connections();
  } else if (!health_.counts_connections()) {
    check_after(active_at_ + kPgLongIdle - now);
  } else if (now < count_due_) {
    check_after(count_due_ - now);
  } else if (pool_.has_free_connection()) {
    count_due_ = now + kPgIdleCountPeriod;
    count_connections();
  }
}

// The connection sends the query of PgHealth ahead of this statement.
void PgConnectionUse::count_connections() {
  pool_.call({"SELECT"}, [this](const Result<PgOutcome>&) { check_after({}); });
}

}  // namespace dexlock
