// The last checks of a run with membership changes. They start when the faults have stopped and all
// other users have been served. One more reconfigure must succeed and preserve the idle locks. Then
// a host that still has the first list must get free locks, and must take over from a dead holder.
//
// Threads: none.
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <string>

#include "dexlock/lease.hpp"
#include "sim/users/fleet.hpp"
#include "sim/users/idle_locks.hpp"
#include "sim/users/user.hpp"

namespace dexlock::sim {

class MembershipAudit final : public User {
 public:
  // `host` has the first list, and nothing else uses it.
  MembershipAudit(Host& host, Fleet& fleet, const IdleLocks& idle_locks,
                  std::function<bool()> may_start);

  bool is_satisfied() const override { return steps_.empty(); }

 private:
  // Each step runs in a process of its own.
  struct AuditStep {
    const char* text;
    void (MembershipAudit::*run)(Process&);
    Host* host;
  };

  std::optional<Nanoseconds> own_timer() const override;
  void on_own_timer() override;
  void on_killed() override { steps_.pop_front(); }
  std::string state_text() const override { return steps_.empty() ? "done" : steps_.front().text; }

  void leave_dead_holder(Process& process);
  void reconfigure(Process& process);
  void try_free_lock(Process& process);
  void get_free_lock(Process& process);
  void acquire_without_one_server(Process& process);
  void take_over(Process& process);

  // Acquires a lock and never releases it. Reports a failure as a finding.
  void expect_lease(Process& process, LeaseOptions options);
  void report(const Process& process, const std::string& why);

  Fleet& fleet_;
  const IdleLocks& idle_locks_;
  std::function<bool()> may_start_;
  std::deque<AuditStep> steps_;
  Nanoseconds next_step_{};
};

}  // namespace dexlock::sim
