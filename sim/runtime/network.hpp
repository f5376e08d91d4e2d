// The routes between hosts and servers: which server an address leads to, how long a message takes,
// and which routes are cut. A "place" is the index of a server, or of any other message target.
//
// Threads: none.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/instant.hpp"
#include "sim/base/schedule.hpp"

namespace dexlock::sim {

class Host;
class Server;
class Simulation;

enum class Direction { to_server, to_client };

// A message that is `noticed` is lost too, but its client receives an error.
enum class Fate { arrives, lost, noticed };

class Network {
 public:
  explicit Network(Simulation& sim) : sim_(sim) {}

  // Returns null if the address leads nowhere from this host. If it leads to several servers, as
  // that of a load balancer does, one is drawn.
  [[nodiscard]] Server* resolve(const Host& host, const std::string& address);

  // Draws the time that one message takes.
  [[nodiscard]] Nanoseconds delay(std::size_t host, std::size_t place);
  // Draws the fate of a message that nothing retransmits.
  [[nodiscard]] Fate fate(std::size_t host, std::size_t place, Direction direction);

  // Cuts nest.
  void cut(std::size_t host, std::size_t place, Direction direction);
  void mend(std::size_t host, std::size_t place, Direction direction);
  [[nodiscard]] bool is_cut(std::size_t host, std::size_t place, Direction direction) {
    return route(host, place).cuts(direction) > 0;
  }

  // Runs `retry` after the next call of mend() or unblock().
  void when_unblocked(Action retry) { blocked_.push_back(std::move(retry)); }
  void unblock();

  std::map<std::string, std::vector<Server*>> addresses;
  // These three are not faults, so they continue after the run has healed.
  Nanoseconds added_round_trip{};
  std::map<std::size_t, Nanoseconds> round_trip_to;  // This is added for single places.
  Nanoseconds time_to_connect{};

 private:
  struct Route {
    Nanoseconds delay{};
    std::uint32_t cuts_to_server = 0;
    std::uint32_t cuts_to_client = 0;
    std::uint32_t& cuts(Direction direction) {
      return direction == Direction::to_server ? cuts_to_server : cuts_to_client;
    }
  };

  Route& route(std::size_t host, std::size_t place);

  Simulation& sim_;
  std::vector<std::vector<Route>> routes_;
  std::vector<Action> blocked_;
};

}  // namespace dexlock::sim
