// When a lease is renewed, lost and taken over, and how long a client waits for it.
#include "engine_fixture.hpp"

namespace dexlock::sim::lease_rules_test {
namespace {

class LeaseRules : public EngineTest {
 protected:
  // The holder has a timeout of 30 s and a stop timeout of 10 s, and has renewed its lease.
  void kill_a_holder() {
    LeaseRequest& holder = hold({.name = "job", .timeout = 30s, .stop_timeout = 10s});
    advance(20s);
    holder.process.kill();
  }

  // Makes the request from a new process on `host`, which exits if the request fails.
  LeaseRequest& attempt_on(Host& host, LeaseOptions options) {
    LeaseRequest& made = await(request(start_process(host), std::move(options)));
    advance(10ms);  // This lets it save what it has seen.
    if (!made.lease) {
      made.process.exit();
    }
    return made;
  }
};

TEST_F(LeaseRules, ALeaseIsRenewedWhileAMinorityHangsAndAWaiterDoesNotGetIt) {
  LeaseRequest& holder = hold({.name = "job", .timeout = 10s});
  hang(1);
  LeaseRequest& waiter = request(new_client(), {.name = "job", .timeout = 100ms});
  for (int second = 0; second < 60; ++second) {
    advance(1s);
    ASSERT_THAT(holder.lease->remaining(), IsBetween(7s, 10s));
  }
  EXPECT_FALSE(waiter.took);
  ASSERT_TRUE(holder.lease->release(1s));
  advance(10ms);
  EXPECT_EQ(waiter.lease->token(), 2U);
}

TEST_F(LeaseRules, AnOutageThatIsShorterThanTheLeaseCostsNothing) {
  LeaseRequest& holder = hold({.name = "job", .timeout = 30s});
  hang(2);
  advance(20s);
  hang(0);
  advance(1min);
  EXPECT_TRUE(holder.lease->holds());
  EXPECT_TRUE(holder.losses.empty());
}

TEST_F(LeaseRules, ALeaseWithoutAMajorityIsLostOnceAndForGood) {
  LeaseRequest& holder = hold({.name = "job", .timeout = 30s});
  hang(2);
  advance(29s);
  EXPECT_TRUE(holder.lease->holds());
  advance(2s);
  hang(0);
  advance(1min);
  ASSERT_EQ(holder.losses.size(), 1U);
  EXPECT_THAT(holder.losses[0] - holder.began, IsBetween(29s, 30010ms));
  EXPECT_FALSE(holder.lease->holds());
  EXPECT_EQ(holder.lease->set_value("late", 1s).error().code, Errc::lease_lost);
}

TEST_F(LeaseRules, AHolderThatIsCutOffLosesItsLeaseAStopTimeoutBeforeTheNextGetsIt) {
  LeaseRequest& holder = hold({.name = "job", .timeout = 30s, .stop_timeout = 10s});
  LeaseRequest& waiter = request(new_client(), {.name = "job"});
  advance(20s);
  cut(holder.process.host(), *servers[0]);
  cut(holder.process.host(), *servers[1]);
  cut(holder.process.host(), *servers[2]);
  ASSERT_TRUE(await(waiter).lease);
  EXPECT_THAT(sim.now() - holder.losses.at(0), IsBetween(10s, 17s));
}

TEST_F(LeaseRules, AHolderThatWasSuspendedForALeaseKnowsThatItHasLostIt) {
  LeaseRequest& holder = hold({.name = "job", .timeout = 30s});
  holder.process.host().suspend();
  advance(31s);
  holder.process.host().resume();
  EXPECT_FALSE(holder.lease->holds());
  advance(7s);
  EXPECT_EQ(holder.losses.size(), 1U);
  EXPECT_FALSE(holder.lease->holds());
}

TEST_F(LeaseRules, AReleaseWithoutAMajorityFailsAtItsLimitAndEndsTheLease) {
  LeaseRequest& holder = hold({.name = "job"});
  hang(2);
  const Nanoseconds began = sim.now();
  EXPECT_EQ(holder.lease->release(3s).error().code, Errc::no_quorum);
  EXPECT_THAT(sim.now() - began, IsBetween(3s, 3010ms));
  EXPECT_FALSE(holder.lease->holds());
}

TEST_F(LeaseRules, ATryDoesNotWaitForALiveHolderHoweverLongItsTimeout) {
  hold({.name = "job", .timeout = 10min});
  for (const Nanoseconds age : {Nanoseconds(0), Nanoseconds(11min)}) {
    advance(age);
    const LeaseRequest& tried = attempt({.name = "job", .try_once = true});
    EXPECT_EQ(tried.error, Errc::held_by_other);
    EXPECT_THAT(*tried.took, IsBetween(0ms, 50ms));
  }
}

TEST_F(LeaseRules, AWaitEndsAtItsLimitAndSaysWhatWasMissing) {
  hold({.name = "job"});
  const LeaseRequest& held = attempt({.name = "job", .wait = 7s});
  EXPECT_EQ(held.error, Errc::held_by_other);
  EXPECT_THAT(*held.took, IsBetween(7s, 7050ms));
  hang(2);
  const LeaseRequest& unanswered = attempt({.name = "other", .wait = 7s});
  EXPECT_EQ(unanswered.error, Errc::no_quorum);
  EXPECT_THAT(*unanswered.took, IsBetween(7s, 8050ms));
}

TEST_F(LeaseRules, AWaitWithoutALimitOutlastsAnOutageButATryDoesNot) {
  servers[0]->stop();
  servers[1]->stop();
  const LeaseRequest& tried = attempt({.name = "job", .try_once = true});
  EXPECT_EQ(tried.error, Errc::no_quorum);
  EXPECT_THAT(*tried.took, IsBetween(0s, 1s));
  LeaseRequest& waiter = request(new_client(), {.name = "job"});
  advance(5min);
  servers[0]->start();
  EXPECT_THAT(*await(waiter).took, IsBetween(5min, 5min + 16s));
  EXPECT_TRUE(waiter.lease);
}

TEST_F(LeaseRules, AWaiterTakesOverFromADeadHolderAfterItsTimeoutAndStopTimeout) {
  kill_a_holder();
  const LeaseRequest& next = hold({.name = "job", .timeout = 100ms, .fences = true});
  EXPECT_THAT(*next.took, IsBetween(40s, 41s));
  EXPECT_EQ(next.lease->previous().value().token, 1U);
}

TEST_F(LeaseRules, TriesOfOneHostAddUpTheirObservationsOfADeadHolder) {
  kill_a_holder();
  Host& host = add_host(servers);
  EXPECT_EQ(attempt_on(host, {.name = "job", .try_once = true}).error, Errc::held_by_other);
  advance(41s);
  const LeaseRequest& next = attempt_on(host, {.name = "job", .try_once = true});
  EXPECT_TRUE(next.lease) << next.why;
  EXPECT_THAT(*next.took, IsBetween(0ms, 100ms));
}

// The servers' report that the holder is silent is a reason to wait, but never a reason to evict.
TEST_F(LeaseRules, AClientWithoutSavedStateWatchesALongDeadHolderForAWholeLease) {
  for (const LeaseOptions& options :
       {LeaseOptions{.name = "job", .try_once = true}, LeaseOptions{.name = "job", .wait = 2s}}) {
    kill_a_holder();
    advance(12h);
    const LeaseRequest& next = hold(options);
    EXPECT_THAT(*next.took, IsBetween(40s, 41s));
    EXPECT_TRUE(next.lease->release(1s));
  }
}

TEST_F(LeaseRules, AShortWaitStaysShortOnAHostWithSavedState) {
  kill_a_holder();
  Host& host = add_host(servers);
  EXPECT_TRUE(attempt_on(host, {.name = "job", .wait = 2s}).error);
  advance(32s);
  const LeaseRequest& second = attempt_on(host, {.name = "job", .wait = 2s});
  EXPECT_EQ(second.error, Errc::held_by_other);
  EXPECT_THAT(*second.took, IsBetween(2s, 2050ms));
}

TEST_F(LeaseRules, AnAbandonedLeaseIsNeitherRenewedNorReleased) {
  LeaseRequest& holder = hold({.name = "job", .timeout = 30s});
  holder.lease->abandon();
  holder.lease.reset();
  EXPECT_THAT(*hold({.name = "job"}).took, IsBetween(30s, 31s));
}

}  // namespace
}  // namespace dexlock::sim::lease_rules_test
