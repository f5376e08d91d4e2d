// A fixture for scripted tests of membership changes.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "client/ops/membership_change.hpp"
#include "scripted.hpp"

namespace dexlock::sim {

using Servers = std::vector<Server*>;

class Membership : public Scripted {
 protected:
  // Returns the change from a group in its first epoch to the members `to`.
  static Group change_to(const Servers& from, Servers to) {
    Group next{.id = from.front()->identity().proposed->id,
               .epoch = Epoch{2},
               .members = {},
               .addresses = {},
               .before = addresses_of(from)};
    std::ranges::sort(to, {}, [](Server* server) { return server->identity().incarnation; });
    for (Server* server : to) {
      next.members.push_back(server->identity().incarnation);
      next.addresses.push_back(server->address());
    }
    return next;
  }

  static OperationHandle start_change(Process& process, const Group& next,
                                      std::optional<Result<ChangeReport>>& result) {
    return start_membership_change(
        process, process.host().context().config, next, {.decided_here = true},
        [&result](Result<ChangeReport> report) { result = std::move(report); });
  }

  // Returns the token, or 0 if the lock was not acquired.
  std::uint64_t acquire_and_release(Process& process) {
    LeaseOptions options{.name = "a"};
    options.wait = std::chrono::seconds(60);
    const auto lease = process.lease_source().acquire(options, {}, {});
    EXPECT_TRUE(lease) << lease.error().text;
    const std::uint64_t token = lease ? (*lease)->token() : 0;
    EXPECT_TRUE(!lease || (*lease)->release(std::chrono::seconds(5)));
    return token;
  }

  std::uint64_t messages() const {
    return sim.counts.of(Seen::requests) + sim.counts.of(Seen::replies);
  }

  // Requires a member of the first epoch. It may have deleted its sealed records since.
  static bool has_sealed(const Server* server) {
    return server->identity().proposed->epoch > Epoch{1};
  }
};

}  // namespace dexlock::sim
