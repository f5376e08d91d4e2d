// A run in which operators change the members of the group while the usual users work.
//
// Threads: none.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sim/users/fleet.hpp"
#include "sim/users/idle_locks.hpp"
#include "sim/world/world.hpp"

namespace dexlock::sim {

[[nodiscard]] bool is_membership_seed(std::uint64_t seed, const MixLimits& limits);
[[nodiscard]] Scenario draw_membership_mix(std::uint64_t seed, const MixLimits& limits);

class MembershipWorld final : public World {
 public:
  using World::World;

 private:
  void add_servers() override;
  void add_users() override;
  Nanoseconds progress_bound() const override;

  void hide_usual_names(Host& host);
  void announce(const Fleet::Servers& list);

  std::optional<Fleet> fleet_;
  std::optional<IdleLocks> idle_locks_;
  std::vector<Host*> updated_hosts_;  // These get each new list. The others keep the first one.
};

}  // namespace dexlock::sim
