#include "sim/users/fleet.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "protocol/record/quorum.hpp"
#include "sim/runtime/server.hpp"

namespace dexlock::sim {

Fleet::Servers Fleet::members() const {
  const Group* latest = nullptr;
  for (const auto& server : sim_.servers) {
    const ServerIdentity& identity = server->identity();
    if (identity.active && (latest == nullptr || latest->epoch < identity.proposed->epoch)) {
      latest = &*identity.proposed;
    }
  }
  if (latest == nullptr || latest->epoch == Epoch{1}) {
    return first();
  }
  Servers found;
  for (const std::string& address : latest->addresses) {
    found.push_back(sim_.network.addresses.at(address).front());
  }
  return found;
}

Fleet::Servers Fleet::draw_list() {
  enum class Plan { resize, replace, move };
  constexpr std::array kPlans{Plan::resize, Plan::resize, Plan::replace, Plan::replace, Plan::move};
  constexpr std::array<std::size_t, 6> kSizes{1, 3, 3, 3, 5, 5};
  Random& random = sim_.random;
  Servers list = members();
  const Plan plan = kPlans[random.below(kPlans.size())];
  std::size_t size = plan == Plan::replace ? list.size() : kSizes[random.below(kSizes.size())];
  if (plan == Plan::resize && size == list.size()) {
    size = size == 3 ? 5 : 3;
  }
  for (std::size_t left = list.size(); left > 1; --left) {
    std::swap(list[left - 1], list[random.below(left)]);
  }
  std::erase_if(list, [this](const Server* server) { return lost_.contains(server); });
  const std::size_t staying = plan == Plan::move ? 0 : plan == Plan::replace ? size - 1 : size;
  list.resize(std::min(list.size(), staying));
  while (list.size() < size) {
    const bool is_ssh = !sim_.scenario.queues && happens(random, 700'000);
    list.push_back(&sim_.add_server(is_ssh ? ServerType::ssh : ServerType::native));
  }
  return lists_.emplace_back(std::move(list));
}

bool Fleet::has_lost(const Servers& list) const {
  return std::ranges::any_of(list, [this](const Server* server) { return lost_.contains(server); });
}

bool Fleet::can_spare(const Server* server) const {
  return std::ranges::all_of(lists_, [&](const Servers& list) {
    const auto others = std::ranges::count_if(list, [&](const Server* other) {
      return other != server && !lost_.contains(other) && !wiped_.contains(other);
    });
    return std::ranges::count(list, server) == 0 ||
           static_cast<std::size_t>(others) >= majority(list.size());
  });
}

void Fleet::lose_member() {
  const Servers present = members();
  Server* server = present[sim_.random.below(present.size())];
  const bool all_vote = std::ranges::all_of(present, [&](const Server* one) {
    const ServerIdentity& identity = one->identity();
    return lost_.contains(one) ||
           (identity.active && identity.proposed == server->identity().proposed);
  });
  if (all_vote && can_spare(server) && lost_.insert(server).second) {
    sim_.trace([&] { return server->name() + " is lost for good"; });
    server->lose();
  }
}

void Fleet::wipe_unused(const Servers& list) {
  if (has_lost(list)) {
    return;  // A change that has sealed the old members may depend on these servers.
  }
  for (Server* server : list) {
    if (!server->identity().proposed) {
      wiped_.insert(server);
      server->wipe();
    }
  }
}

}  // namespace dexlock::sim
