// An operator who moves locks to another group with the shipped `migrate`, and follows the manual:
// after a failure or a kill the command is run again, and a frozen lock is unfrozen first.
//
// Threads: none.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/users/user.hpp"

namespace dexlock::sim {

struct MigrationPlan {
  std::vector<std::string> names;
  std::string old_group;
  std::string new_group;
  std::vector<std::string> new_servers;  // The host's own list names the old servers.
  // This is called as soon as the manual allows clients to use the new servers for a lock.
  std::function<void(const std::string& name)> switch_clients;
};

class Migrator final : public User {
 public:
  Migrator(Host& host, MigrationPlan plan);

 private:
  std::optional<Nanoseconds> own_timer() const override;
  void on_own_timer() override;
  void on_killed() override { next_call_ = within(sim_.scenario.lease); }
  std::string state_text() const override { return "migrating, and last saw: " + last_result_; }

  void run_command(Process& process);
  void set_frozen(Process& process, const std::string& name, bool frozen);
  void migrate(Process& process);
  void on_moved(const std::string& name);
  void announce(const std::string& name);
  [[nodiscard]] const Record& record_in(const std::string& group, const std::string& name) const;

  MigrationPlan plan_;
  bool moves_all_;
  bool raises_epoch_;  // The old group goes to a later epoch first.
  Epoch least_epoch_{2};
  bool freezes_;  // One lock is frozen before the migration.
  std::set<std::string> announced_;
  std::set<std::string> refused_;
  std::string last_result_;
  Nanoseconds next_call_;
};

}  // namespace dexlock::sim
