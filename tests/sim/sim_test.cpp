// The simulator itself: it repeats itself, finds nothing in the core as it is, and notices errors
// that are planted.
#include <gtest/gtest.h>

#include <set>

#include "sim/campaign.hpp"

namespace dexlock::sim {
namespace {

TEST(Simulator, GivesTheSameRunForTheSameSeed) {
  const RunReport first = run_seed(7, {}, false);
  const RunReport again = run_seed(7, {}, false);
  EXPECT_EQ(first.hash, again.hash);
  EXPECT_EQ(first.last_draw, again.last_draw);
  EXPECT_NE(first.hash, run_seed(8, {}, false).hash);
}

TEST(Simulator, GivesTheSameRunWithAndWithoutATrace) {
  const RunReport silent = run_seed(9, {}, false);
  const RunReport traced = run_seed(9, {}, true);
  EXPECT_EQ(silent.hash, traced.hash);
  EXPECT_TRUE(silent.trace.empty());
  EXPECT_FALSE(traced.trace.empty());
}

TEST(Simulator, FindsNothingInTwoHundredSeeds) {
  Campaign campaign({});
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    ASSERT_TRUE(campaign.run(seed))
        << "seed " << seed << ": " << campaign.finding()->judge << ": " << campaign.finding()->text;
  }
  EXPECT_EQ(campaign.counts().of(Seen::check_gave_up), 0U);
  for (const Seen what :
       {Seen::told_chosen,      Seen::grants,         Seen::beats_taken,  Seen::evictions,
        Seen::losses,           Seen::beats_fenced,   Seen::beats_behind, Seen::machine_crashes,
        Seen::pauses,           Seen::suspends,       Seen::reboots,      Seen::files_torn,
        Seen::local_requests,   Seen::promises_lost,  Seen::hangs,        Seen::resets,
        Seen::text_lines,       Seen::values_stored,  Seen::sets_held,    Seen::handovers,
        Seen::freezes,          Seen::records_pruned, Seen::turned_away,  Seen::proven_dead,
        Seen::packages_started, Seen::records_torn,   Seen::stores_wiped}) {
    EXPECT_GT(campaign.counts().of(what), 0U) << kSeenNames[static_cast<std::size_t>(what)];
  }
}

TEST(Simulator, DrawsClustersOfAllSizes) {
  std::set<std::size_t> servers;
  std::set<std::size_t> clients;
  for (std::uint64_t seed = 1; seed <= 200; ++seed) {
    servers.insert(draw_mix(seed, {}).servers);
    clients.insert(draw_mix(seed, {}).clients);
  }
  EXPECT_EQ(servers, (std::set<std::size_t>{1, 3, 5, 7}));
  EXPECT_EQ(*clients.rbegin(), 20U);
}

TEST(Simulator, LeavesNoLockIdleWhileSomebodyWaits) {
  Campaign campaign({.only_brief = true});
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    ASSERT_TRUE(campaign.run(seed)) << "seed " << seed << ": " << campaign.finding()->text;
  }
  EXPECT_GT(campaign.counts().of(Seen::inherited), 200U);
}

TEST(Simulator, LeavesNoLockIdleWhenAServerComesBack) {
  Campaign campaign({.only_absences = true});
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    ASSERT_TRUE(campaign.run(seed)) << "seed " << seed << ": " << campaign.finding()->text;
  }
  EXPECT_GT(campaign.counts().of(Seen::process_restarts), 10U);
}

TEST(Simulator, FindsNothingWhereJobsAreDoneOnce) {
  Campaign campaign({.only_jobs = true});
  for (std::uint64_t seed = 1; seed <= 60; ++seed) {
    ASSERT_TRUE(campaign.run(seed)) << "seed " << seed << ": " << campaign.finding()->text;
  }
}

TEST(Simulator, FindsNothingWithReservationsOnAnyStore) {
  for (MixLimits limits :
       {MixLimits{}, MixLimits{.etcd = true}, MixLimits{.cas = CasFlavor::postgresql},
        MixLimits{.cas = CasFlavor::kubernetes}}) {
    limits.only_reservations = true;
    Campaign campaign(limits);
    for (std::uint64_t seed = 1; seed <= 40; ++seed) {
      ASSERT_TRUE(campaign.run(seed)) << "seed " << seed << ": " << campaign.finding()->text;
    }
    for (const Seen what : {Seen::reservations, Seen::reserved_jobs, Seen::reservations_ended,
                            Seen::outcomes, Seen::latest_runs}) {
      EXPECT_GT(campaign.counts().of(what), 0U) << kSeenNames[static_cast<std::size_t>(what)];
    }
  }
}

TEST(Simulator, LetsTokensRiseEvenWithClocksBeyondTheBound) {
  Campaign campaign({.unbounded_clocks = true});
  // Overlaps are rare, so the campaign continues until the tokens of one have been checked.
  for (std::uint64_t seed = 1; seed <= 1000; ++seed) {
    ASSERT_TRUE(campaign.run(seed)) << "seed " << seed << ": " << campaign.finding()->text;
    if (seed >= 50 && campaign.counts().of(Seen::overlaps) > 0) {
      break;
    }
  }
  EXPECT_GT(campaign.counts().of(Seen::overlaps), 0U);
  EXPECT_GT(campaign.counts().of(Seen::clock_jumps), 0U);
}

using Expected = std::pair<const char*, const char*>;  // the planted error, and the judge
class Planted : public testing::TestWithParam<Expected> {};

TEST_P(Planted, ErrorIsCaughtByTheJudgeOfItsRule) {
  const auto [name, judge] = GetParam();
  const auto plant = plant_named(name);
  ASSERT_TRUE(plant);
  PlantTrial trial;
  for (std::uint64_t seed = 1; seed <= 300 && !trial.caught; ++seed) {
    try_plant(*plant, seed, trial, judge);
  }
  ASSERT_TRUE(trial.caught);
  EXPECT_EQ(trial.caught->judge, judge);
}

INSTANTIATE_TEST_SUITE_P(
    Each, Planted,
    testing::Values(
        Expected{"belief-until-released", "holds"}, Expected{"evict-unchecked", "evictions"},
        Expected{"failed-write-acknowledged", "chain"}, Expected{"proposer-id-kept", "ballots"},
        Expected{"torn-record-blank", "ballots"}, Expected{"lost-promises-forgotten", "ballots"},
        Expected{"evict-promise-unsynced", "ballots"}, Expected{"saved-after-sending", "releases"},
        Expected{"release-asks-nobody", "queue"}, Expected{"tickets-kept", "idle"},
        Expected{"sleepers-not-woken", "idle"}, Expected{"ticket-of-one-server", "idle"},
        Expected{"ticket-of-all-servers", "queue"}, Expected{"package-wishes-assumed", "wishes"},
        Expected{"package-first-look-old", "wishes"}, Expected{"package-seen-by-reports", "wishes"},
        Expected{"package-parts-forgotten", "holds"}, Expected{"done-job-forgotten", "jobs"},
        Expected{"done-waiter-granted", "jobs"}, Expected{"withdrawal-given-up", "abandoned"},
        Expected{"failed-job-done", "jobs"}, Expected{"replaced-at-work", "holds"},
        Expected{"plea-takes-lock", "holds"}, Expected{"floor-count-ignored", "chain"},
        Expected{"floor-round-ignored", "ballots"}, Expected{"floor-outvotes", "linearizable"},
        Expected{"removed-unchecked", "chain"}, Expected{"reservation-forgotten", "reservations"},
        Expected{"reservation-key-unchecked", "reservations"},
        Expected{"outcome-forgotten", "outcomes"}, Expected{"failed-run-succeeds", "outcomes"},
        Expected{"outcome-on-saved-promise", "ballots"}, Expected{"remount-unnoticed", "holds"},
        Expected{"latest-stops-holder", "replace"}, Expected{"longer-terms-keep-op", "holds"},
        Expected{"unraised-terms-trusted", "holds"}));

class PlantedInTheRegister : public testing::TestWithParam<const char*> {};

TEST_P(PlantedInTheRegister, ErrorIsCaughtByWhatClientsAreToldAlone) {
  const auto plant = plant_named(GetParam());
  ASSERT_TRUE(plant);
  PlantTrial trial;
  for (std::uint64_t seed = 1; seed <= 300 && !trial.caught; ++seed) {
    try_plant(*plant, seed, trial, "linearizable");
  }
  ASSERT_TRUE(trial.caught);
  EXPECT_EQ(trial.caught->judge, "linearizable");
}

INSTANTIATE_TEST_SUITE_P(Each, PlantedInTheRegister,
                         testing::Values("sync-skipped", "failed-write-acknowledged",
                                         "server-wiped", "server-rolled-back",
                                         "majority-off-by-one", "ack-counted-twice",
                                         "lost-promises-forgotten"));

}  // namespace
}  // namespace dexlock::sim
