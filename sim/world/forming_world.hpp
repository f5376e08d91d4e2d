// A run that starts with empty stores. Hosts with identical or overlapping lists of servers try to
// form a group, while stores are wiped and servers crash.
//
// Threads: none.
#pragma once

#include "sim/world/world.hpp"

namespace dexlock::sim {

// Returns true for every tenth seed, and for every seed with an injected bug of group formation.
[[nodiscard]] bool is_forming_seed(std::uint64_t seed, const MixLimits& limits);
[[nodiscard]] Scenario draw_forming_mix(std::uint64_t seed, const MixLimits& limits);

class FormingWorld final : public World {
 public:
  using World::World;

 private:
  void add_servers() override;
  void add_users() override;
};

}  // namespace dexlock::sim
