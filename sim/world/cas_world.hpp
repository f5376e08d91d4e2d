// A run in which the only server is a PostgreSQL database or a Kubernetes API server.
//
// Threads: none.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "sim/cas/cas_server.hpp"
#include "sim/world/world.hpp"

namespace dexlock::sim {

class CasWorld : public World {
 public:
  using World::World;

 protected:
  Nanoseconds progress_bound() const override;

 private:
  void add_servers() override;
  std::vector<std::string> list_for_host() override;
  void plan_server_faults() override;
  std::size_t places() const override { return 1; }

  void plan_root_changes();
  void plan_upgrade();
  void delete_lock();
  void restore();

  CasServer server_{sim_};
  bool has_lowered_wait_ = false;
};

}  // namespace dexlock::sim
