// A run in which the only server is an etcd cluster. The cluster usually starts empty, so the
// clients form the group.
//
// Threads: none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "sim/etcd/etcd_cluster.hpp"
#include "sim/world/world.hpp"

namespace dexlock::sim {

class EtcdWorld : public World {
 public:
  using World::World;

 protected:
  Nanoseconds progress_bound() const override;
  [[nodiscard]] EtcdCluster& cluster() { return cluster_; }

 private:
  void add_servers() override;
  void add_users() override;
  std::vector<std::string> list_for_host() override;
  void plan_server_faults() override;
  void on_healed() override { cluster_.heal(); }
  std::size_t places() const override { return sim_.scenario.members; }

  void restore();
  void remove_keys();

  EtcdCluster cluster_{sim_};
  std::uint64_t removals_ = 0;
};

}  // namespace dexlock::sim
