// Decides how many of the server's connections a client may use, because the application and the
// other clients need them too.
//
// A client opens more than one only while the server has plenty. On a nearly full server, it keeps
// only one. A waiter then closes that between its polls, and an idle client closes it too. A holder
// always keeps its connection, and any client without one may open one. After an idle minute, a
// client disconnects from any server.
//
// Threads: the event loop's.
#pragma once

#include <chrono>

#include "client/backends/cas/rules/store.hpp"
#include "client/backends/postgresql/plugin/pg_connection.hpp"

namespace dexlock {

class PgConnectionUse {
 public:
  using Role = CasStore::Role;

  PgConnectionUse(PluginLoop& loop, CallPool<PgConnection>& pool, PgHealth& health)
      : loop_(loop), pool_(pool), health_(health) {}

  void set_role(Role role) { role_ = role; }
  // Call this after each call has ended, and after the role has changed.
  void on_activity();

  [[nodiscard]] bool is_holder() const { return role_ == Role::holder; }
  [[nodiscard]] bool may_open_another() {
    health_.end_postponement();
    return health_.has_room() && !must_disconnect();
  }
  // Returns true if this client is a waiter that may not keep a connection between its calls.
  [[nodiscard]] bool must_disconnect() const;
  // Returns true if this client has been idle for so long that it keeps no connection.
  [[nodiscard]] bool is_asleep() const;

 private:
  using Clock = std::chrono::steady_clock;

  void check_after(Clock::duration pause);
  void check_idle_connection();
  void count_connections();

  PluginLoop& loop_;
  CallPool<PgConnection>& pool_;
  PgHealth& health_;
  Role role_ = Role::other;
  Clock::time_point active_at_ = Clock::now();
  Clock::time_point count_due_;
  Clock::time_point check_due_ = Clock::time_point::max();
  PluginLoop::Timer check_;
  PluginLoop::Timer linger_;
};

}  // namespace dexlock
