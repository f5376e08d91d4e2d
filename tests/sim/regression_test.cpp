// Each scenario concentrates the faults under which the simulator once found a bug.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>

#include "sim/runtime/process.hpp"
#include "sim/world/cas_world.hpp"
#include "sim/world/forming_world.hpp"
#include "sim/world/world.hpp"

namespace dexlock::sim {
namespace {

using namespace std::chrono_literals;

constexpr std::uint64_t kSeedsPerRegression = 12;

// Runs a busy exclusive lock with the faults that `shape` adds. `needed` must occur.
void expect_no_finding(Seen needed, const std::function<void(Scenario&)>& shape) {
  Scenario scenario;
  scenario.faulty = 60s;
  scenario.clients = 4;
  scenario.queues = scenario.fast_ballots = scenario.work_to_the_limit = true;
  scenario.hold_max = scenario.think_max = 50ms;
  scenario.patience_max = 100'000s;
  scenario.slow_max = scenario.cut_max = scenario.pause_max = scenario.down_max = 2s;
  scenario.told_unreachable = 700'000;
  shape(scenario);
  Counts counts;
  for (std::uint64_t seed = 1; seed <= kSeedsPerRegression; ++seed) {
    const RunReport report = World(scenario, seed, Plant::none, false).run();
    ASSERT_FALSE(report.finding) << "seed " << seed << ": " << report.finding->text;
    counts.add_all(report.counts);
  }
  EXPECT_GT(counts.of(needed), 0U);
}

TEST(SimulatorRegression, AHandoverThatWasNeverChosenIsNoEvidenceAgainstALaterOne) {
  expect_no_finding(Seen::evictions_sent, [](Scenario& scenario) {
    scenario.lose_request = 250'000;
    scenario.pause_every = 500ms;
    scenario.kill_in_output = 10'000;
  });
}

TEST(SimulatorRegression, GetLockEvictsADeadHolderAlthoughOneServerHasAnOverruledValue) {
  expect_no_finding(Seen::evictions, [](Scenario& scenario) {
    scenario.clients = 3;
    scenario.once_share = 1'000'000;
    scenario.kill_in_output = 30'000;
    scenario.lose_request = 150'000;
  });
}

TEST(SimulatorRegression, TheLockDoesNotWanderAmongTheTicketsOfScriptsThatGaveUp) {
  expect_no_finding(Seen::files_lost, [](Scenario& scenario) {
    scenario.clients = 8;
    scenario.once_share = 900'000;
    scenario.hold_max = 2s;
    scenario.lose_file = 200'000;
  });
}

TEST(SimulatorRegression, ALateOrRepeatedFastBallotUndoesNoRelease) {
  expect_no_finding(Seen::fast_chosen, [](Scenario& scenario) {
    scenario.clients = 2;
    scenario.once_share = 500'000;
    scenario.patience_max = 20ms;
    scenario.repeat = scenario.slow_message = 200'000;
    scenario.slow_max = 200ms;
  });
}

TEST(SimulatorRegression, RivalsOnAFastBallotPassNoWaiter) {
  expect_no_finding(Seen::fast_votes, [](Scenario& scenario) {
    scenario.calm = scenario.brief = scenario.ordered = true;
    scenario.servers = scenario.clients = 5;
    scenario.exit_share = 1'000'000;
    scenario.hold_max = 1us;
    scenario.think_max = 30ms;
  });
}

TEST(SimulatorRegression, AHolderWithALongLeaseKeepsWaitersWithShortTickets) {
  expect_no_finding(Seen::inherited, [](Scenario& scenario) {
    scenario.calm = true;
    scenario.lease_times_max = 30;
    scenario.hold_max = 4s;
  });
}

TEST(SimulatorRegression, WaitersThatLeaveTheQueueDoNotDisturbItsOrder) {
  expect_no_finding(Seen::inherited, [](Scenario& scenario) {
    scenario.calm = true;
    scenario.clients = 6;
    scenario.patience_max = 60ms;
  });
}

TEST(SimulatorRegression, DeadHoldersAreEvictedWhenASharedLockHasNoRoom) {
  expect_no_finding(Seen::evictions, [](Scenario& scenario) {
    scenario.queues = false;
    scenario.modes = ModeKind::shared_too;
    scenario.clients = 20;
    scenario.hold_max = 5s;
    scenario.kill_every = 20ms;
  });
}

TEST(SimulatorRegression, AClientIsServedIfOthersFormTheGroupWhileItConnects) {
  for (std::uint64_t seed = 1; seed <= kSeedsPerRegression; ++seed) {
    Scenario scenario = draw_forming_mix(seed, {.servers = 3, .clients = 4, .calm = true});
    scenario.shifted = 0;
    scenario.think_max = 4 * scenario.delay_max;
    scenario.far_delay = scenario.delay_max;
    scenario.faulty = 1s;
    const RunReport report = FormingWorld(scenario, seed, Plant::none, false).run();
    EXPECT_FALSE(report.finding) << "seed " << seed << ": " << report.finding->text;
  }
}

// A process that is still withdrawing a request before it exits belongs to no user.
TEST(SimulatorRegression, ARestoreAlsoStopsAProcessThatBelongsToNoUser) {
  struct RestoredWorld : CasWorld {
    using CasWorld::CasWorld;
    void add_users() override {
      CasWorld::add_users();
      exiting = any_host().spawn();
    }
    void on_healed() override { was_stopped = exiting.expired(); }

    std::weak_ptr<Process> exiting;
    bool was_stopped = false;
  };
  Scenario scenario;
  scenario.cas = CasFlavor::postgresql;
  scenario.servers = scenario.members = scenario.clients = 1;
  scenario.faulty = 20s;
  scenario.restore_every = scenario.hold_max = scenario.think_max = scenario.patience_max = 1s;
  RestoredWorld world(scenario, 1, Plant::none, false);
  EXPECT_FALSE(world.run().finding);
  EXPECT_TRUE(world.was_stopped);
}

TEST(SimulatorRegression, AnExitAfterTheFailedReleaseOfASetDoesNotCountAsClean) {
  expect_no_finding(Seen::sets_held, [](Scenario& scenario) {
    scenario.servers = scenario.clients = 1;
    scenario.locks = 3;
    scenario.modes = ModeKind::shared_too;
    scenario.rests = true;
    scenario.exit_share = 1'000'000;
    scenario.hold_max = 1s;
    scenario.process_restart_every = 5s;
    scenario.down_max = 10s;
  });
}

}  // namespace
}  // namespace dexlock::sim
