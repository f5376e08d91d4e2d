// The servers of one group as its operators see them: which are members, which are gone, and which
// lists have been tried. It permits only losses that the product promises to survive.
//
// Threads: none.
#pragma once

#include <set>
#include <vector>

#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

class Fleet {
 public:
  using Servers = std::vector<Server*>;

  Fleet(Simulation& sim, const Servers& first) : sim_(sim), lists_{first} {}

  [[nodiscard]] const Servers& first() const { return lists_.front(); }
  // Returns the members of the latest epoch in which a server has begun to vote.
  [[nodiscard]] Servers members() const;

  // Draws a list that grows or shrinks the group, replaces a member, or moves the group to new
  // servers. It starts the new servers, and leaves out the lost ones.
  [[nodiscard]] Servers draw_list();
  [[nodiscard]] bool has_lost(const Servers& list) const;

  // Returns true if every list that was ever tried keeps a majority without `server`. Outdated
  // lists count too, because hosts follow them to the current members.
  [[nodiscard]] bool can_spare(const Server* server) const;
  // Destroys a random member, if it can be spared.
  void lose_member();
  // Wipes the servers of `list` that have not entered any change. A decided change may name them.
  void wipe_unused(const Servers& list);

 private:
  Simulation& sim_;
  std::vector<Servers> lists_;
  std::set<const Server*> lost_;
  std::set<const Server*> wiped_;
};

}  // namespace dexlock::sim
