// A run in which the only server is a PostgreSQL database or a Kubernetes API server.
//
// Threads: none.
#pragma once

#include <chrono>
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

  void form_group();
  void fail_over();
  void fail_over_within(Nanoseconds longest);
  void plan_root_changes();
  void plan_upgrade();
  void delete_lock();
  void restore();

  CasServer server_{sim_};
  bool has_lowered_wait_ = false;
  std::chrono::milliseconds spans_in_use_{};  // This is from the latest write of the root.
};

}  // namespace dexlock::sim
