// Lets the links of one blocking call use the keeper.
//
// Threads: that of the call.
#pragma once

#include <string>

#include "client/backends/connection_pool.hpp"
#include "dexlock/one_shot.hpp"

namespace dexlock {

struct KeeperAccess final : ConnectionPool {
  explicit KeeperAccess(KeeperUse given) : use(std::move(given)) {}
  std::optional<KeptConnection> take(const std::string&, std::uint64_t) override { return {}; }
  void keep(const std::string&, KeptConnection) override {}
  KeeperUse use;
  std::string note{};  // If a link has had to do without the keeper, this says why.
};

}  // namespace dexlock
