#include "sim/runtime/network.hpp"

#include <algorithm>
#include <utility>

#include "sim/runtime/host.hpp"
#include "sim/runtime/simulation.hpp"

namespace dexlock::sim {

Server* Network::resolve(const Host& host, const std::string& address) {
  const auto at = addresses.find(address);
  if (at == addresses.end() || at->second.empty() || host.unreachable.contains(address)) {
    return nullptr;
  }
  return at->second[sim_.random.below(at->second.size())];
}

Network::Route& Network::route(std::size_t host, std::size_t place) {
  routes_.resize(std::max(routes_.size(), host + 1));
  std::vector<Route>& routes = routes_[host];
  while (routes.size() <= place) {
    routes.push_back(
        {.delay = between(sim_.random, sim_.scenario.delay_min, sim_.scenario.delay_max)});
  }
  return routes[place];
}

Nanoseconds Network::delay(std::size_t host, std::size_t place) {
  const Nanoseconds least = route(host, place).delay;
  const Nanoseconds usual = between(sim_.random, least, 2 * least) +
                            (added_round_trip + round_trip_to[place]) / 2 +
                            (host == 0 && !sim_.healed ? sim_.scenario.far_delay : Nanoseconds(0));
  if (sim_.fault(sim_.scenario.slow_message)) {
    return usual + between(sim_.random, Nanoseconds(0), sim_.scenario.slow_max);
  }
  return usual;
}

Fate Network::fate(std::size_t host, std::size_t place, Direction direction) {
  const Scenario& scenario = sim_.scenario;
  if (is_cut(host, place, direction)) {
    return Fate::lost;
  }
  if (!sim_.fault(direction == Direction::to_server ? scenario.lose_request
                                                    : scenario.lose_reply)) {
    return Fate::arrives;
  }
  return happens(sim_.random, scenario.told_unreachable) ? Fate::noticed : Fate::lost;
}

void Network::cut(std::size_t host, std::size_t place, Direction direction) {
  ++route(host, place).cuts(direction);
}

void Network::mend(std::size_t host, std::size_t place, Direction direction) {
  std::uint32_t& cuts = route(host, place).cuts(direction);
  INVARIANT(cuts > 0);
  --cuts;
  unblock();
}

void Network::unblock() {
  for (Action& retry : std::exchange(blocked_, {})) {
    sim_.after(between(sim_.random, Nanoseconds(1), sim_.scenario.delay_max), std::move(retry));
  }
}

}  // namespace dexlock::sim
