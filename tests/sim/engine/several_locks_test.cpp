// acquire_all() and acquire_any() against other clients.
#include "engine_fixture.hpp"

namespace dexlock::sim::several_locks_test {
namespace {

using SeveralLocks = EngineTest;
using Tokens = std::map<std::string, std::uint64_t>;

TEST_F(SeveralLocks, ASetThatTimesOutLeavesNoLockHeld) {
  hold({.name = "b"});
  const LeaseRequest& set = await(request_all(new_client(), {.wait = 10s}, {"a", "b", "c"}));
  EXPECT_EQ(set.error, Errc::held_by_other);
  EXPECT_THAT(set.why, HasSubstr("lock b: "));
  EXPECT_THAT(*set.took, IsBetween(10s, 10100ms));
  EXPECT_TRUE(is_free("a"));
  EXPECT_TRUE(is_free("c"));
}

TEST_F(SeveralLocks, SetsInOppositeOrderDoNotDeadlock) {
  LeaseRequest& one = request_all(new_client(), {}, {"a", "b"});
  LeaseRequest& two = request_all(new_client(), {}, {"b", "a"});
  advance(1s);
  ASSERT_NE(one.lease == nullptr, two.lease == nullptr);
  EXPECT_TRUE((one.lease ? one : two).lease->release(1s));
  advance(1s);
  EXPECT_TRUE(one.lease && two.lease);
}

TEST_F(SeveralLocks, ALockThatIsLostWhileAnotherIsAwaitedIsAcquiredAgain) {
  LeaseRequest& holder = hold({.name = "b", .timeout = 1h});
  LeaseRequest& set = request_all(new_client(), {.timeout = 10s}, {"a", "b"});
  advance(1s);
  hang(2);
  advance(20s);
  hang(0);
  advance(1min);
  EXPECT_TRUE(holder.lease->release(1s));
  ASSERT_TRUE(await(set).lease);
  EXPECT_EQ(set.lease->tokens(), (Tokens{{"a", 2}, {"b", 2}}));
  EXPECT_TRUE(set.losses.empty());
}

TEST_F(SeveralLocks, SuchALossIsReportedIfNoTimeIsLeftToStartAgain) {
  hold({.name = "b", .timeout = 1h});
  LeaseRequest& set = request_all(new_client(), {.timeout = 1s, .wait = 6s}, {"a", "b"});
  advance(500ms);
  hang(3);
  EXPECT_EQ(await(set).error, Errc::lease_lost);
  EXPECT_EQ(set.why, "one of the locks was lost while waiting for the others");
}

TEST_F(SeveralLocks, ASetIsLostWhenOneOfItsLocksIsBroken) {
  LeaseRequest& set = await(request_all(new_client(), {}, {"a", "b"}));
  ASSERT_TRUE(amend("b", BreakHolder{FencingToken{1}}));
  advance(7s);
  EXPECT_EQ(set.losses.size(), 1U);
  EXPECT_THAT(set.lease->loss(), testing::StartsWith("b: "));
}

TEST_F(SeveralLocks, ASetTakesOverAllLocksOfADeadHolderAfterOneTimeout) {
  const std::vector<std::string> names{"a", "b", "c", "d", "e"};
  for (const LeaseOptions& options :
       {LeaseOptions{}, LeaseOptions{.wait = 1s}, LeaseOptions{.try_once = true}}) {
    await(request_all(new_client(), {.timeout = 30s}, names)).process.kill();
    advance(1min);
    LeaseRequest& set = await(request_all(new_client(), options, names));
    ASSERT_TRUE(set.lease) << set.why;
    EXPECT_THAT(*set.took, IsBetween(30s, 32s));
    EXPECT_TRUE(set.lease->release(1s));
  }
}

TEST_F(SeveralLocks, ASetCountsTheSilenceOnAServerThatMissedTheGrants) {
  const std::vector<std::string> names{"a", "b", "c", "d", "e", "f", "g", "h"};
  servers[0]->stop();
  await(request_all(new_client(), {.timeout = 30s}, names)).process.kill();
  servers[0]->start();
  servers[2]->stop();
  LeaseRequest& set = await(request_all(new_client(), {}, names));
  ASSERT_TRUE(set.lease) << set.why;
  EXPECT_THAT(*set.took, IsBetween(30s, 32s));
}

TEST_F(SeveralLocks, ASetKeepsItsCountWhenItHasToWaitForTheNextLockToo) {
  await(request_all(new_client(), {.timeout = 30s}, {"b", "c", "d", "e"})).process.kill();
  LeaseRequest& live = hold({.name = "a"});
  LeaseRequest& set = request_all(new_client(), {}, {"a", "b", "c", "d", "e"});
  advance(10s);
  EXPECT_TRUE(live.lease->release(1s));
  ASSERT_TRUE(await(set).lease) << set.why;
  EXPECT_THAT(*set.took, IsBetween(30s, 32s));
}

TEST_F(SeveralLocks, AHostWithoutSavedStateWaitsPastItsLimitForALaterLocksDeadHolder) {
  hold({.name = "b", .timeout = 1min}).process.kill();
  advance(2min);
  LeaseRequest& live = hold({.name = "a"});
  LeaseRequest& set = request_all(new_client(), {.wait = 20s}, {"a", "b"});
  advance(2s);
  EXPECT_TRUE(live.lease->release(1s));
  EXPECT_TRUE(await(set).lease) << set.why;
}

TEST_F(SeveralLocks, ASetNeedsAtMostTwoTimeoutsIfTheHolderDiesDuringTheWait) {
  const std::vector<std::string> names{"a", "b", "c", "d", "e"};
  LeaseRequest& holder = await(request_all(new_client(), {.timeout = 30s}, names));
  LeaseRequest& set = request_all(new_client(), {}, names);
  advance(1min);
  holder.process.kill();
  ASSERT_TRUE(await(set).lease) << set.why;
  EXPECT_LT(*set.took, 1min + 62s);
}

TEST_F(SeveralLocks, ASetLeavesALiveHolderAloneThatItSawWhileWaitingForADeadOne) {
  hold({.name = "a", .timeout = 30s}).process.kill();
  LeaseRequest& live = hold({.name = "b", .timeout = 10s});
  const LeaseRequest& set = await(request_all(new_client(), {.wait = 2min}, {"a", "b"}));
  EXPECT_EQ(set.error, Errc::held_by_other);
  EXPECT_THAT(set.why, HasSubstr("lock b: "));
  EXPECT_TRUE(live.lease->holds());
  EXPECT_TRUE(live.losses.empty());
}

TEST_F(SeveralLocks, TheLocksOfAnAbandonedSetExpire) {
  LeaseRequest& set = await(request_all(new_client(), {.timeout = 30s}, {"a", "b"}));
  set.lease->abandon();
  set.lease.reset();
  LeaseRequest& a = request(new_client(), {.name = "a"});
  LeaseRequest& b = request(new_client(), {.name = "b"});
  EXPECT_THAT(*await(a).took, IsBetween(30s, 31s));
  EXPECT_THAT(*await(b).took, IsBetween(30s, 31s));
}

TEST_F(SeveralLocks, ASetIsReleasedAsQuicklyAsOneLock) {
  const std::vector<std::string> names{"a", "b", "c", "d", "e", "f"};
  for (const bool is_explicit : {true, false}) {
    LeaseRequest& set = await(request_all(new_client(), {.timeout = 33s}, names));
    sim.network.added_round_trip = 5500ms;
    advance(50s);
    const Nanoseconds began = sim.now();
    EXPECT_TRUE(!is_explicit || set.lease->release(1min));
    set.lease.reset();
    EXPECT_THAT(sim.now() - began, IsBetween(5s, 12s));
    sim.network.added_round_trip = {};
    for (const std::string& name : names) {
      EXPECT_TRUE(is_free(name)) << name;
    }
  }
}

TEST_F(SeveralLocks, APoolTakesOverFromADeadHolderAndLeavesTheOtherQueues) {
  LeaseRequest& alive = hold({.name = "a"});
  hold({.name = "b"}).process.kill();
  const LeaseRequest& pool = await(request_any(new_client(), {}, {"a", "b"}));
  ASSERT_TRUE(pool.lease);
  EXPECT_EQ(pool.lease->tokens(), (Tokens{{"b", 2}}));
  EXPECT_THAT(*pool.took, IsBetween(30s, 31s));
  EXPECT_TRUE(alive.lease->release(1s));
  EXPECT_TRUE(is_free("a"));
}

TEST_F(SeveralLocks, APoolHasOneLimitForAllItsLocks) {
  const std::vector<std::string> names{"a", "b", "c"};
  ASSERT_TRUE(await(request_all(new_client(), {}, names)).lease);
  const LeaseRequest& pool = await(request_any(new_client(), {.wait = 10s}, names));
  EXPECT_EQ(pool.error, Errc::held_by_other);
  EXPECT_THAT(*pool.took, IsBetween(10s, 10100ms));
}

}  // namespace
}  // namespace dexlock::sim::several_locks_test
