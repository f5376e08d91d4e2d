// An operator who moves locks along a route of groups with the shipped `migrate`, and follows the
// manual: after a failure or a kill the command is run again, and a frozen lock is unfrozen first.
//
// Threads: none.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/users/user.hpp"

namespace dexlock::sim {

struct MigrationStop {
  std::string group;
  std::vector<Server*> servers;
  std::vector<std::string> addresses;
};

struct MigrationPlan {
  std::vector<std::string> names;
  std::vector<MigrationStop> route;  // The locks start at the first stop, which may come again.
  // This is called as soon as the manual allows clients to use the new servers for a lock.
  std::function<void(const std::string& name, const MigrationStop& stop)> switch_clients;
};

class Migrator final : public User {
 public:
  Migrator(Host& host, MigrationPlan plan);

 private:
  std::optional<Nanoseconds> own_timer() const override;
  void on_own_timer() override;
  void on_killed() override { next_call_ = within(sim_.scenario.lease); }
  std::string state_text() const override { return "migrating, and last saw: " + last_result_; }

  void plan_leg();
  void plan_raise();
  void run_command(Process& process);
  bool amend(Process& process, const MigrationStop& stop, const std::string& name,
             const Amendment& amendment);
  void add_history(Process& process);
  void migrate(Process& process);
  void on_begin_failed(Process& process, const Error& error);
  void on_all_moved();
  void on_moved(const std::string& name);
  void announce(const std::string& name);
  [[nodiscard]] const MigrationStop& from() const { return plan_.route[leg_]; }
  [[nodiscard]] const MigrationStop& to() const { return plan_.route[leg_ + 1]; }
  [[nodiscard]] const Record& record_in(const MigrationStop& stop, const std::string& name) const;

  MigrationPlan plan_;
  std::size_t leg_ = 0;
  bool moves_all_;
  bool rehearses_;  // One lock gets a value on the first destination before it moves there.
  bool makes_false_start_;
  bool must_give_up_ = false;
  bool freezes_ = false;  // One lock is frozen before the migration.
  bool has_repaired_ = false;
  std::optional<Epoch> least_epoch_;  // The old group goes to this epoch first.
  std::vector<std::string> without_history_;
  std::set<std::string> announced_;
  std::set<std::string> refused_;
  std::string last_result_;
  Nanoseconds next_call_;
};

}  // namespace dexlock::sim
