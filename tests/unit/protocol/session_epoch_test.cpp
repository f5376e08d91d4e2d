// Sessions that follow their group into its next epoch: what they hold, wait for and have under way
// outlives the members that knew of it.
#include <gtest/gtest.h>

#include "cluster.hpp"

namespace dexlock::session_epoch_test {
namespace {

using std::chrono::seconds;

constexpr Nanoseconds kLease = seconds(10);  // of FakeCluster::add()

struct SessionEpochTest : testing::Test {
  FakeCluster cluster{3};

  std::size_t add(const std::string& name) {
    const std::size_t client = cluster.add(name);
    cluster.client(client).setup.queues = true;
    cluster.start(client);
    return client;
  }
  std::size_t holder(const std::string& name) {
    const std::size_t client = add(name);
    cluster.acquire(client);
    cluster.run_for(Nanoseconds(0));
    EXPECT_TRUE(cluster.holds(client)) << name;
    return client;
  }
  std::size_t waiter(const std::string& name) {
    const std::size_t client = add(name);
    cluster.acquire(client);
    cluster.run_for(Nanoseconds(0));
    EXPECT_FALSE(cluster.holds(client)) << name;
    return client;
  }
  // A majority does what was asked, and nobody hears of it.
  void carry_out_unheard() {
    cluster.deliver_all([](const FakeCluster::Message& m) { return !m.reply && m.server < 2; });
    cluster.drop(FakeCluster::any());
  }
  Record record() { return cluster.server(0).durable.value; }
};

TEST_F(SessionEpochTest, AHolderKeepsItsLock) {
  const auto a = holder("a");
  const auto b = waiter("b");
  cluster.reconfigure(3, {0, 1});
  cluster.run_for(6 * kLease);
  EXPECT_TRUE(cluster.holds(a));
  EXPECT_FALSE(cluster.holds(b));
  EXPECT_EQ(cluster.session(a).token(), FencingToken{1});
  cluster.release(a);
  cluster.run_for(seconds(1));
  EXPECT_TRUE(cluster.holds(b));
  EXPECT_GT(cluster.session(b).token(), make_token(Epoch{2}, 0));
}

TEST_F(SessionEpochTest, AHeartbeatToTheNewMembersRenewsTheLease) {
  const auto a = holder("a");
  cluster.client(a).renews = false;
  cluster.pass(seconds(9));
  cluster.reconfigure(3, {0, 1});
  cluster.run_for(seconds(9));
  EXPECT_TRUE(cluster.holds(a));
  cluster.run_for(seconds(2));
  EXPECT_FALSE(cluster.holds(a));
}

TEST_F(SessionEpochTest, ALeaseThatIsOverIsNotBroughtBack) {
  const auto a = holder("a");
  cluster.pass(seconds(11));
  cluster.reconfigure(3, {0, 1});
  EXPECT_EQ(cluster.count<Lost>(a), 1U);
  cluster.run_for(seconds(1));
  EXPECT_FALSE(cluster.holds(a));
}

TEST_F(SessionEpochTest, ADeadHolderIsObservedAnew) {
  const auto a = holder("a");
  const auto b = waiter("b");
  cluster.kill(a);
  cluster.run_for(seconds(9));
  cluster.reconfigure(3, {0, 1});
  cluster.run_for(seconds(9));
  EXPECT_FALSE(cluster.holds(b)) << "what was seen of the old members tells nothing of the new";
  cluster.run_for(seconds(3));
  EXPECT_TRUE(cluster.holds(b));
}

TEST_F(SessionEpochTest, WaitersKeepTheirPlaces) {
  const auto a = holder("a");
  const auto b = waiter("b");
  const auto c = waiter("c");
  const std::uint32_t number = cluster.server(0).soft.tickets.front().number;
  for (std::size_t server = 0; server < 3; ++server) {
    cluster.server(server).soft.tickets.clear();  // what is loaded may lack them
  }
  cluster.reconfigure(5, {1, 2});
  cluster.run_for(Nanoseconds(0));
  ASSERT_EQ(cluster.server(4).soft.tickets.size(), 2U);
  EXPECT_EQ(cluster.server(4).soft.tickets.front().number, number);
  const auto d = waiter("d");
  for (const auto next : {b, c, d}) {
    cluster.release(next == b ? a : next == c ? b : c);
    cluster.run_for(seconds(1));
    EXPECT_TRUE(cluster.holds(next));
  }
}

TEST_F(SessionEpochTest, AGrantUnderWayIsRecognised) {
  const auto a = add("a");
  cluster.acquire(a);
  cluster.deliver_all(FakeCluster::asking<Prepare>());
  cluster.deliver(0);
  cluster.deliver(0);
  carry_out_unheard();
  cluster.reconfigure(3, {1, 2});
  cluster.run_for(Nanoseconds(0));
  EXPECT_TRUE(cluster.holds(a));
  EXPECT_EQ(cluster.session(a).token(), FencingToken{1});
  EXPECT_EQ(record().count, 1U);
}

TEST_F(SessionEpochTest, AReleaseUnderWayIsRecognised) {
  const auto a = holder("a");
  cluster.release(a);
  carry_out_unheard();
  cluster.reconfigure(3, {1, 2});
  EXPECT_EQ(cluster.count<Released>(a), 0U);
  cluster.run_for(Nanoseconds(0));
  EXPECT_EQ(cluster.count<Released>(a), 1U);
  EXPECT_TRUE(record().is_free());
}

TEST_F(SessionEpochTest, AHandOverUnderWayIsRecognised) {
  const auto a = holder("a");
  const auto b = waiter("b");
  cluster.hand_over(a);
  cluster.deliver_all([&](const FakeCluster::Message& m) {
    return m.client == a && (m.reply || std::holds_alternative<Prepare>(m.request));
  });
  carry_out_unheard();
  cluster.reconfigure(3, {1, 2});
  cluster.run_for(seconds(1));
  EXPECT_EQ(cluster.count<HandedOver>(a), 1U);
  EXPECT_EQ(cluster.count<Released>(a), 1U);
  EXPECT_TRUE(cluster.holds(b));
}

TEST_F(SessionEpochTest, AValueUnderWayIsStoredOnce) {
  const auto a = holder("a");
  cluster.store(a, "text");
  cluster.drop(FakeCluster::any());
  cluster.reconfigure(3, {0, 1});
  cluster.run_for(Nanoseconds(0));
  EXPECT_EQ(cluster.count<Stored>(a), 1U);
  EXPECT_EQ(record().data, "text");
}

TEST_F(SessionEpochTest, ATryUnderWayEnds) {
  const auto a = holder("a");
  const auto b = add("b");
  cluster.acquire(b, Patience::once);
  cluster.reconfigure(3, {0, 1});
  cluster.run_for(Nanoseconds(0));
  EXPECT_EQ(cluster.count<Busy>(b), 1U);
  EXPECT_TRUE(cluster.holds(a));
}

TEST_F(SessionEpochTest, AChangeUnderWayIsMade) {
  const auto a = add("a");
  cluster.amend(a, PutOnHold{"maintenance"});
  cluster.reconfigure(3, {0, 1});
  cluster.run_for(Nanoseconds(0));
  EXPECT_EQ(cluster.count<Amended>(a), 1U);
  EXPECT_EQ(record().gate.state, GateState::hold);
}

// Two of five are half the answers that three servers have to give, and were given by others.
TEST_F(SessionEpochTest, LateRepliesOfFormerMembersChangeNothing) {
  FakeCluster five(5);
  const auto a = five.add("a");
  five.acquire(a);
  five.deliver_all([](const FakeCluster::Message& m) { return !m.reply; });
  std::vector<FakeCluster::Message> late = std::exchange(five.wire, {});
  five.reconfigure(3, {0, 1, 2});
  const std::size_t asked = five.wire.size();
  for (const auto& message : late) {
    five.wire.insert(five.wire.begin(), message);
    five.deliver(0);
  }
  EXPECT_EQ(five.wire.size(), asked);
  five.run_for(Nanoseconds(0));
  EXPECT_TRUE(five.holds(a));
}

TEST_F(SessionEpochTest, TheNewNumberOfMembersDecides) {
  const auto a = holder("a");
  cluster.reconfigure(5, {0, 1});
  cluster.run_for(seconds(11), FakeCluster::to({0, 1}));
  EXPECT_FALSE(cluster.holds(a)) << "two of five are no majority";
}

// An eviction that was promised by a majority is chosen on no majority yet. Were the fence not
// carried over, the holder could go on by heartbeats while the evictor finds its own value.
TEST_F(SessionEpochTest, TheFenceIsCarriedOver) {
  const auto a = holder("a");
  const Ballot evicts{1, 9, {7, 7}, 0};
  for (std::size_t server = 0; server < 2; ++server) {
    cluster.server(server).durable.promised = cluster.server(server).durable.fence = evicts;
  }
  cluster.leave_epoch(3, {1, 2});
  cluster.follow(a);
  cluster.deliver_all(FakeCluster::asking<Heartbeat>());
  ASSERT_EQ(cluster.wire.size(), 3U);
  for (const auto& message : cluster.wire) {
    EXPECT_EQ(std::get<Answer>(*message.reply).verdict, Verdict::fenced);
  }
  cluster.run_for(2 * kLease);
  EXPECT_TRUE(cluster.holds(a)) << "it has written its record anew";
}

// Rounds begin anew with an epoch: what is copied shows a round far above what may be promised.
TEST_F(SessionEpochTest, ALockWithManyRoundsCanBeHad) {
  for (std::size_t server = 0; server < 3; ++server) {
    Durable& durable = cluster.server(server).durable;
    durable.accepted = durable.promised = Ballot{1, 3 * kRoundStepMax, {7, 7}, 0};
    durable.value = Record{.count = 8, .op = {"earlier"}, .later_fields = {}};
  }
  const auto a = add("a");
  cluster.reconfigure(3, {0, 1});
  cluster.acquire(a);
  cluster.run_for(seconds(1));
  EXPECT_TRUE(cluster.holds(a));
  EXPECT_EQ(cluster.session(a).token(), make_token(Epoch{2}, 9));
}

// The grant is known to one of the new members alone; another is lost for good.
TEST_F(SessionEpochTest, AServerThatMissedAnEarlierGrantIsAWitnessAgainstItsHolder) {
  const auto a = holder("a");
  const Durable granted = cluster.server(0).durable;
  cluster.reconfigure(3, {0, 1});
  cluster.drop(FakeCluster::any());
  cluster.kill(a);
  cluster.server(1).durable.value = Record{.op = {"earlier"}, .later_fields = {}};
  cluster.server(1).durable.accepted.round = 0;
  const auto b = add("b");
  cluster.acquire(b);
  cluster.run_for(3 * kLease, FakeCluster::to({0, 1}));
  EXPECT_TRUE(cluster.holds(b));
}

// One-shot calls know their lock by what an earlier process saved.
TEST_F(SessionEpochTest, WhatWasSavedInAnEarlierEpochCounts) {
  const auto a = holder("a");
  cluster.kill(a);
  cluster.leave_epoch(3, {0, 1});
  cluster.client(a).setup.epoch = Epoch{2};
  cluster.start(a);
  EXPECT_TRUE(cluster.holds(a));
  cluster.run_for(2 * kLease);
  EXPECT_TRUE(cluster.holds(a));
  cluster.release(a);
  cluster.run_for(seconds(1));
  EXPECT_EQ(cluster.count<Released>(a), 1U);
  EXPECT_TRUE(record().is_free());
}

}  // namespace
}  // namespace dexlock::session_epoch_test
