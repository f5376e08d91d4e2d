// Lets the links of one blocking call use the keeper.
//
// Threads: that of the call.
#pragma once

#include <string>

#include "dexlock/one_shot.hpp"

namespace dexlock {

struct KeeperAccess {
  KeeperUse use;
  std::string note{};  // If a link has had to do without the keeper, this says why.
};

}  // namespace dexlock
