// What every part of one simulated world shares: the schedule, the one source of randomness, the
// judges, and where messages go. Nothing here outlives the run, and no two runs share any of it.
//
// Threads: none.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <vector>

#include "lock/random.hpp"
#include "sim/base/counts.hpp"
#include "sim/base/finding.hpp"
#include "sim/base/log.hpp"
#include "sim/base/plant.hpp"
#include "sim/base/schedule.hpp"
#include "sim/judge/eviction_judge.hpp"
#include "sim/judge/hold_judge.hpp"
#include "sim/judge/idle_judge.hpp"
#include "sim/judge/job_judge.hpp"
#include "sim/judge/linearizable_judge.hpp"
#include "sim/judge/queue_judge.hpp"
#include "sim/judge/register_judge.hpp"
#include "sim/world/package_board.hpp"
#include "sim/world/scenario.hpp"

namespace dexlock::sim {

class Actor;
class EtcdCluster;
class Network;

// The servers of the group in one epoch.
struct Members {
  Epoch epoch{1};
  std::size_t servers = 0;
  std::size_t damaged = 0;  // that will never vote again
};

struct SimContext {
  const Scenario& scenario;
  Plant plant = Plant::none;
  Schedule schedule;
  Random random;
  Log log;
  Counts counts;
  Findings findings;
  RegisterJudge registers;
  HoldJudge holds;
  EvictionJudge evictions;
  LinearizableJudge linearizable;
  QueueJudge queue;
  IdleJudge idle;
  JobJudge jobs;
  PackageBoard packages;
  Network* network = nullptr;
  EtcdCluster* etcd = nullptr;  // the only server, where there is one
  std::vector<Actor*> actors;
  bool healed = false;
  std::optional<Nanoseconds> ends_at;  // without a look at who was served
  std::deque<Members> epochs;          // references stay valid
  std::size_t present = 0;             // of these, the latest in which a majority votes

  SimContext(const Scenario& the_scenario, Plant the_plant, std::uint64_t seed, bool tracing)
      : scenario(the_scenario),
        plant(the_plant),
        random(seed),
        log(tracing),
        registers(the_scenario.servers, findings),
        holds(the_scenario.clients, the_scenario.capacity,
              the_scenario.clocks != ClockFaults::unbounded, findings),
        evictions(findings),
        linearizable(findings),
        queue(the_scenario.servers,
              {.asked = the_scenario.calm && the_scenario.queues &&
                        the_scenario.modes == ModeKind::exclusive && the_scenario.once_share == 0,
               .strict = !the_scenario.sticky_promises,
               .lag = decision_lag(the_scenario)},
              findings),
        idle(longest_idle(the_scenario), findings),
        jobs(findings),
        packages(findings) {
    findings.hear_only(the_scenario.only_judge);
    epochs.push_back({.servers = the_scenario.servers});
  }
  SimContext(const SimContext&) = delete;
  SimContext& operator=(const SimContext&) = delete;

  [[nodiscard]] Nanoseconds now() const { return schedule.now(); }
  [[nodiscard]] const Members& members() const { return epochs[present]; }
  [[nodiscard]] std::size_t members_of(Epoch epoch) const {
    return epochs[epoch.value - 1].servers;
  }
  [[nodiscard]] bool planted(Plant which) const { return plant == which; }
};

}  // namespace dexlock::sim
