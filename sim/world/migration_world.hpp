// A run with two groups of servers, in which an operator moves the locks from one to the other
// while they are in use. The checkers of a lock name see the users of both groups.
//
// Threads: none.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "sim/world/world.hpp"

namespace dexlock::sim {

void prepare_migration(Scenario& scenario, Random& random);

class MigrationWorld final : public World {
 public:
  using World::World;

 private:
  void add_servers() override;
  void add_users() override;
  Nanoseconds progress_bound() const override;

  void switch_clients(const std::string& name);

  std::string old_group_;
  std::string new_group_;
  std::vector<std::string> new_list_;
  std::map<std::string, std::vector<Host*>> hosts_of_lock_;
};

}  // namespace dexlock::sim
