// Everything that one run consists of: time, randomness, the network, servers, hosts and checkers.
// Random runs (world/world.hpp) and scripted tests both build on it.
//
// Threads: none.      Never does: I/O, read a real clock.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/random.hpp"
#include "client/engine/runtime.hpp"
#include "sim/base/counts.hpp"
#include "sim/base/draw.hpp"
#include "sim/base/finding.hpp"
#include "sim/base/log.hpp"
#include "sim/base/plant.hpp"
#include "sim/base/scenario.hpp"
#include "sim/base/schedule.hpp"
#include "sim/judge/checkers.hpp"
#include "sim/runtime/network.hpp"

namespace dexlock::sim {

class Host;
class Process;
class Server;

enum class ServerType { native, ssh, local };

class Simulation {
 public:
  using LinkMaker = std::function<std::unique_ptr<Link>(Process&, const Config&, std::size_t server,
                                                        Link::Handlers, const ServerLinkUse&)>;

  Simulation(Scenario the_scenario, Plant the_plant, std::uint64_t seed, bool tracing);
  Simulation(const Simulation&) = delete;
  Simulation& operator=(const Simulation&) = delete;
  ~Simulation();

  // The new server is running and has an empty store.
  Server& add_server(ServerType kind);
  // `addresses` is the host's list of lock servers.
  Host& add_host(const std::vector<std::string>& addresses);
  // Makes these empty servers a group, as if a client had formed it before the run.
  Group form_group(const std::vector<Server*>& members);
  // Ends all processes. Call this before destroying anything that their callbacks refer to.
  void end_processes();

  [[nodiscard]] Nanoseconds now() const { return schedule.now(); }
  [[nodiscard]] bool planted(Plant which) const { return plant == which; }
  // Draws a fault with a chance in parts per million. There are none once the run has healed.
  [[nodiscard]] bool fault(std::uint32_t chance) { return !healed && happens(random, chance); }
  // Returns a new number on each call.
  [[nodiscard]] std::uint64_t next_number() { return ++numbers_; }

  void after(Nanoseconds delay, Action task) { schedule.add(now() + delay, std::move(task)); }
  // Runs `repair` within `longest`, or when the run heals if that comes first.
  void repair_later(Nanoseconds longest, Action repair);
  // Stops all faults and runs the outstanding repairs.
  void heal();

  // Runs the next event. Returns false if none is due by `limit`.
  bool step(Nanoseconds limit);
  [[nodiscard]] bool is_in_event() const { return is_in_event_; }
  // Counts work at the present time, to detect a loop in which time stands still.
  void count_activity();

  // Adds the line that `text` returns to the trace. It is only called if a trace is wanted.
  template <class Text>
  void trace(const Text& text) {
    if (log.tracing()) {
      log.line(now(), text());
    }
  }

  Scenario scenario;
  const Plant plant;
  Schedule schedule;
  Random random;
  Log log;
  Counts counts;
  Findings findings;
  Checkers checkers;
  Network network;
  std::vector<std::unique_ptr<Server>> servers;
  std::vector<std::unique_ptr<Host>> hosts;
  // Entries of a kind that is not listed here lead to `servers`.
  std::map<const Backend*, LinkMaker> link_makers;
  bool healed = false;
  // If this is set, the run ends at that time without checking that every user was served.
  std::optional<Nanoseconds> ends_at;

 private:
  std::vector<Action> repairs_;
  std::uint64_t numbers_ = 0;
  bool is_in_event_ = false;
  Nanoseconds active_at_{};
  std::uint32_t activity_ = 0;
};

}  // namespace dexlock::sim
