// Locks that were used before the run and that nobody uses during it. Each has a stored value,
// which every membership change must preserve.
//
// Threads: none.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "base/random.hpp"

namespace dexlock::sim {

class Server;

class IdleLocks {
 public:
  // Writes the locks to the stores of a new group. Some of them are missing on a minority.
  IdleLocks(const std::vector<Server*>& members, std::size_t count, std::size_t value_bytes,
            Random& random);

  // Makes the first lock unreadable on `server`. A change may then freeze that lock.
  void damage_one(Server& server);

  // Describes a lock that no majority of `members` has any more, if there is one.
  [[nodiscard]] std::optional<std::string> find_loss(const std::vector<Server*>& members) const;

 private:
  [[nodiscard]] std::string value_of(std::size_t lock) const;

  std::size_t count_;
  std::size_t value_bytes_;
  bool has_damage_ = false;
};

}  // namespace dexlock::sim
