// Sessions whose users agree on more than who holds the lock: a job that is done once, a line that
// may not grow, and a holder that is asked to let go.
#include <gtest/gtest.h>

#include "cluster.hpp"
#include "protocol/record/agreement.hpp"
#include "protocol/record/job_client.hpp"

namespace dexlock::session_agree_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

struct SessionAgreeTest : testing::Test {
  FakeCluster cluster{3};
  bool queues = true;

  std::size_t add(const std::string& name, const std::string& job = "") {
    const std::size_t client = cluster.add(name);
    SessionSetup& setup = cluster.client(client).setup;
    setup.queues = queues;
    setup.job = job;
    setup.listens = setup.replaceable = true;
    cluster.start(client);
    return client;
  }
  std::size_t asks(const std::string& name, const std::string& job = "") {
    const std::size_t client = add(name, job);
    cluster.acquire(client);
    cluster.run_for(Nanoseconds(0));
    return client;
  }
  void plea(const std::string& who, bool newer = false) {
    const std::size_t client = cluster.add(who);
    cluster.amend(client, Alter{[=](const Record& base, const ReleaseSpec& spec) {
                    const Plea plea{.op = spec.op, .who = who};
                    return newer ? make_way(base, plea, spec.epoch)
                                 : make_plea(base, plea, spec.epoch);
                  }});
    cluster.run_for(Nanoseconds(0));
    ASSERT_EQ(cluster.count<Amended>(client), 1U);
  }
  Record newest() { return cluster.chosen.rbegin()->second; }
};

TEST_F(SessionAgreeTest, AJobThatIsDoneIsSeenInOneRoundTrip) {
  const auto a = asks("a", "night");
  ASSERT_TRUE(cluster.holds(a));
  cluster.finish(a);
  cluster.run_for(Nanoseconds(0));
  ASSERT_EQ(cluster.count<Released>(a), 1U);
  const auto b = add("b", "night");
  cluster.acquire(b, Patience::once);
  cluster.deliver_all([](const auto& m) { return std::holds_alternative<Read>(m.request); });
  EXPECT_EQ(cluster.count<AlreadyDone>(b), 1U);
  EXPECT_EQ(cluster.count<Granted>(b), 0U);
  EXPECT_TRUE(cluster.holds(asks("c", "next night")));
}

// A client ID without the hash of the key gets a vote, as every client does from an older server.
TEST_F(SessionAgreeTest, AJobThatIsDoneBetweenTheReadAndTheFastBallotIsSkipped) {
  cluster.fast_ballots = true;
  for (const bool has_hash : {true, false}) {
    const std::string night = has_hash ? "first" : "second";
    cluster.release(asks("before" + night));  // This opens the lock for a fast ballot.
    cluster.run_for(seconds(2));
    const auto b = add(std::string(job_client(ClientId{"b"}, has_hash ? night : "").text), night);
    cluster.acquire(b);
    cluster.deliver_all([](const auto& m) { return std::holds_alternative<Read>(m.request); });
    ASSERT_TRUE(std::ranges::any_of(cluster.wire, FakeCluster::asking<Fast>()));
    const auto a = add("a" + night, night);
    cluster.acquire(a);
    cluster.deliver_all(FakeCluster::of(a));
    cluster.finish(a);
    cluster.deliver_all(FakeCluster::of(a));
    const auto count = newest().count;
    cluster.run_for(seconds(2));
    EXPECT_EQ(cluster.count<AlreadyDone>(b), 1U);
    EXPECT_EQ(cluster.count<Granted>(b), 0U);
    EXPECT_TRUE(newest().is_free());
    EXPECT_EQ(newest().count, count + (has_hash ? 0 : 1));
  }
}

TEST_F(SessionAgreeTest, WhoeverWaitsForAJobLeavesWhenItIsDone) {
  for (const bool in_line : {true, false}) {
    queues = in_line;
    const std::string night = in_line ? "first" : "second";
    const auto a = asks("a" + night, night);
    ASSERT_TRUE(cluster.holds(a));
    const auto b = asks("b" + night, night);
    const auto c = asks("c" + night, night);
    cluster.finish(a);
    cluster.run_for(seconds(2));
    EXPECT_EQ(cluster.count<AlreadyDone>(b), 1U);
    EXPECT_EQ(cluster.count<AlreadyDone>(c), 1U);
    EXPECT_EQ(cluster.count<Granted>(b) + cluster.count<Granted>(c), 0U);
    EXPECT_TRUE(newest().is_free());
  }
}

TEST_F(SessionAgreeTest, TheNextOneTriesAJobThatFailedOrWhoseHolderDied) {
  const auto a = asks("a", "night");
  const auto b = asks("b", "night");
  const auto c = asks("c", "night");
  cluster.release(a);
  cluster.run_for(seconds(2));
  ASSERT_TRUE(cluster.holds(b));
  cluster.kill(b);
  cluster.run_for(seconds(60));
  EXPECT_TRUE(cluster.holds(c));
  EXPECT_EQ(cluster.count<AlreadyDone>(c), 0U);
}

TEST_F(SessionAgreeTest, AnEndThatOneServerAloneKnowsIsNone) {
  const auto a = asks("a", "night");
  const auto b = asks("b", "night");
  cluster.finish(a);
  cluster.deliver_all([](const auto& m) { return m.server == 0; });
  cluster.drop(FakeCluster::of(a));
  cluster.kill(a);
  ASSERT_NE(done_job(*cluster.server(0).durable.value, "night"), nullptr);
  cluster.wake(b);
  cluster.deliver_all([](const auto& m) { return m.server == 0; });
  EXPECT_EQ(cluster.count<AlreadyDone>(b), 0U);
}

TEST_F(SessionAgreeTest, OnlySoManyWait) {
  const auto a = asks("a");
  std::vector<std::size_t> pushes;
  for (const char* name : {"b", "c", "d"}) {
    const std::size_t client = add(name);
    cluster.client(client).setup.waiting_max = 1;
    cluster.start(client);
    pushes.push_back(client);
  }
  for (const std::size_t client : pushes) {
    cluster.acquire(client);
  }
  cluster.run_for(seconds(1));
  std::size_t waiting = 0;
  for (const std::size_t client : pushes) {
    waiting += cluster.count<QueueFull>(client) == 0 ? 1U : 0U;
  }
  EXPECT_EQ(waiting, 1U);
  cluster.release(a);
  cluster.run_for(seconds(2));
  std::size_t granted = 0;
  for (const std::size_t client : pushes) {
    granted += cluster.count<Granted>(client);
  }
  EXPECT_EQ(granted, 1U);
}

TEST_F(SessionAgreeTest, TheHolderHearsAWishOnceAndAnswers) {
  plea("early", true);
  const auto a = asks("a");
  ASSERT_TRUE(cluster.holds(a));
  cluster.run_for(seconds(5));
  EXPECT_EQ(cluster.count<ReleaseRequested>(a), 0U) << "it was made before";
  cluster.answer(a, "to nobody");
  cluster.run_for(seconds(5));
  EXPECT_EQ(cluster.count<Stored>(a), 1U);
  EXPECT_TRUE(cluster.holds(a));
  plea("ann");
  cluster.run_for(seconds(5));
  ASSERT_EQ(cluster.count<ReleaseRequested>(a), 1U);
  EXPECT_TRUE(cluster.holds(a));
  cluster.answer(a, "soon");
  cluster.run_for(seconds(5));
  EXPECT_EQ(newest().plea->answer, "soon");
  EXPECT_EQ(cluster.count<ReleaseRequested>(a), 1U);
  EXPECT_TRUE(cluster.holds(a));
}

TEST_F(SessionAgreeTest, AnHeirHearsWhatWasAskedSinceItWasGrantedTheLock) {
  const auto a = asks("a");
  const auto b = add("b");
  cluster.client(b).setup.replaceable = false;
  cluster.start(b);
  cluster.acquire(b);
  cluster.run_for(Nanoseconds(0));
  cluster.renew(a);
  cluster.run_for(Nanoseconds(0));
  cluster.release(a);
  cluster.run_for(milliseconds(100), FakeCluster::of(a));  // b does not know yet
  ASSERT_FALSE(cluster.holds(b));
  plea("newer", true);
  cluster.run_for(seconds(5));
  ASSERT_TRUE(cluster.holds(b));
  EXPECT_EQ(cluster.count<ReleaseRequested>(b), 1U);
}

TEST_F(SessionAgreeTest, WhoTriesOnceHearsThatTheLockIsOnHold) {
  const auto a = add("a");
  cluster.amend(a, PutOnHold{"disk swap"});
  cluster.run_for(Nanoseconds(0));
  const auto b = add("b", "night");
  cluster.acquire(b, Patience::once);
  cluster.run_for(Nanoseconds(0));
  EXPECT_EQ(cluster.count<Closed>(b), 1U);
}

TEST_F(SessionAgreeTest, AWaiterMakesWayForWhoeverIsNewer) {
  asks("a");
  const auto b = asks("b");
  plea("newer", true);
  cluster.run_for(seconds(1));
  EXPECT_EQ(cluster.count<Superseded>(b), 1U);
  EXPECT_EQ(cluster.count<Released>(b), 1U);
}

// The two remaining servers are not a fast quorum, so they cannot confirm the holder's grant.
TEST_F(SessionAgreeTest, AWaiterThatCannotConfirmTheGrantIsStillSuperseded) {
  cluster.fast_ballots = true;
  for (const std::string round : {"first", "second"}) {  // The second finds an old request.
    cluster.server(2).up = true;
    cluster.release(asks("before" + round));
    cluster.run_for(seconds(2));
    const auto holder = asks("a" + round);
    ASSERT_TRUE(cluster.holds(holder));
    cluster.server(2).up = false;
    const auto waiter = asks("b" + round);
    cluster.run_for(seconds(1));
    EXPECT_EQ(cluster.count<Superseded>(waiter), 0U) << round;
    plea("newer" + round, true);
    cluster.run_for(seconds(2));
    EXPECT_EQ(cluster.count<Superseded>(waiter), 1U) << round;
    cluster.server(2).up = true;
    cluster.release(holder);
    cluster.run_for(seconds(2));
  }
}

TEST_F(SessionAgreeTest, AnOldRequestThatTheFirstServerMissedSupersedesNoWaiter) {
  asks("a");
  cluster.server(0).up = false;
  plea("newer", true);
  cluster.server(0).up = true;
  const auto waiter = asks("b");
  cluster.run_for(seconds(2));
  EXPECT_EQ(cluster.count<Superseded>(waiter), 0U);
}

}  // namespace
}  // namespace dexlock::session_agree_test
