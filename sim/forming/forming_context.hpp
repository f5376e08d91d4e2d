// What every part of one forming world shares: the schedule, the one source of randomness, the
// judge. Nothing here outlives the run.
//
// Threads: none.
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "lock/random.hpp"
#include "sim/base/counts.hpp"
#include "sim/base/draw.hpp"
#include "sim/base/finding.hpp"
#include "sim/base/log.hpp"
#include "sim/base/plant.hpp"
#include "sim/base/schedule.hpp"
#include "sim/forming/forming_scenario.hpp"
#include "sim/judge/forming_judge.hpp"

namespace dexlock::sim {

struct FormingContext {
  const FormingScenario& scenario;
  Plant plant = Plant::none;
  Random random;
  Log log;
  Schedule schedule;
  Counts counts;
  Findings findings;
  FormingJudge judge;
  bool healed = false;
  std::vector<std::function<void()>> actions;  // empty once done

  FormingContext(const FormingScenario& the_scenario, Plant the_plant, std::uint64_t seed,
                 bool tracing)
      : scenario(the_scenario), plant(the_plant), random(seed), log(tracing), judge(findings) {
    findings.hear_only(the_scenario.only_judge);
  }
  FormingContext(const FormingContext&) = delete;
  FormingContext& operator=(const FormingContext&) = delete;

  [[nodiscard]] Nanoseconds now() const { return schedule.now(); }
  [[nodiscard]] bool planted(Plant which) const { return plant == which; }

  void after(Nanoseconds span, std::function<void()> action) {
    actions.push_back(std::move(action));
    schedule.add(now() + span, EventKind::repair, static_cast<std::uint32_t>(actions.size() - 1));
  }

  void note(const std::string& who, const std::string& text) {
    if (log.tracing()) {
      log.line(now(), who + ' ' + text);
    }
  }
};

}  // namespace dexlock::sim
