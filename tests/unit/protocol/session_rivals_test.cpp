// Sessions whose ballots are overtaken by those of other clients.
#include <gtest/gtest.h>

#include "cluster.hpp"

namespace dexlock::session_rivals_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

void expect_first_waiter_to_pass(std::uint64_t newcomers) {
  FakeCluster cluster{3};
  const auto holder = cluster.add("holder");
  const auto waiter = cluster.add("waiter");
  cluster.client(waiter).setup.queues = true;
  cluster.start(waiter);
  for (const auto client : {holder, waiter}) {
    cluster.acquire(client);
    cluster.run_for({});
  }
  cluster.release(holder);  // This holder ignores the queue, so it leaves the lock free.
  cluster.run_for({});

  // Before each attempt, the newcomers prepare, and then yield to the waiter.
  int prepares = 0;
  cluster.post = [&](FakeCluster::Message message) {
    if (FakeCluster::asking<Prepare>()(message)) {
      Ballot& promised = cluster.server(message.server).durable.promised;
      promised.round += newcomers;
      promised.proposer = {99, 99};
      prepares += message.server == 0 ? 1 : 0;
    }
    cluster.wire.push_back(std::move(message));
  };
  cluster.run_for(seconds(3));
  EXPECT_TRUE(cluster.holds(waiter));
  EXPECT_EQ(prepares, 2);
}

TEST(FirstWaiter, IsNotStarvedByNewcomersInHigherRounds) { expect_first_waiter_to_pass(2); }

TEST(FirstWaiter, IsNotStarvedByNewcomersInTheSameRound) { expect_first_waiter_to_pass(1); }

struct OvertakenRelease : testing::Test {
  void SetUp() override {
    cluster.acquire(holder);
    cluster.run_for({});
  }
  void deliver(std::size_t client, const std::set<std::size_t>& servers) {
    cluster.deliver_all([&](const auto& message) {
      return message.client == client && servers.contains(message.server);
    });
  }
  // Runs the rival alone, and loses those of its messages that `carried` rejects.
  void run_rival(const FakeCluster::Filter& carried) {
    for (int step = 0; step < 10; ++step) {
      cluster.deliver_all([&](const auto& one) { return one.client == rival && carried(one); });
      cluster.drop(FakeCluster::of(rival));
      cluster.pass(milliseconds(20));
      cluster.wake(rival);
    }
  }
  void take_and_release(const FakeCluster::Filter& carried) {
    cluster.acquire(rival);
    run_rival(carried);
    ASSERT_TRUE(cluster.holds(rival));
    cluster.release(rival);
    run_rival(carried);
  }
  void break_and_run_without_last_server() {
    cluster.amend(rival, BreakHolder{FencingToken{1}});
    run_rival(FakeCluster::to({0, 1}));
    take_and_release(FakeCluster::to({0, 1}));
  }
  bool reports_break() {
    return std::get<Released>(cluster.client(holder).events.back()).taken_away;
  }

  FakeCluster cluster{3};
  std::size_t holder = cluster.add("holder", seconds(100));
  std::size_t rival = cluster.add("rival", seconds(100));
};

TEST_F(OvertakenRelease, ReportsABreakThatOneServerHasMissed) {
  break_and_run_without_last_server();
  cluster.release(holder);
  cluster.run_for({});
  EXPECT_TRUE(reports_break());
}

TEST_F(OvertakenRelease, ReportsTheBreakIfTheOutdatedServerRepliesLast) {
  break_and_run_without_last_server();
  cluster.release(holder);
  deliver(holder, {0, 1});
  cluster.wake(holder);
  deliver(holder, {0, 1});
  cluster.run_for(milliseconds(50));
  EXPECT_TRUE(reports_break());
}

TEST_F(OvertakenRelease, ReportsTheBreakIfAnInformedServerRepliesLast) {
  break_and_run_without_last_server();
  cluster.release(holder);
  for (int step = 0; step < 4; ++step) {
    deliver(holder, {0, 2});
    cluster.pass(milliseconds(20));
    cluster.wake(holder);
  }
  cluster.run_for(milliseconds(100));
  EXPECT_TRUE(reports_break());
}

TEST_F(OvertakenRelease, EndsWithoutAServerThatStopsAfterAccepting) {
  break_and_run_without_last_server();
  cluster.release(holder);
  deliver(holder, {2});
  cluster.run_for(milliseconds(350), FakeCluster::to({0, 1}));
  EXPECT_EQ(cluster.count<Released>(holder), 1U);
}

// The replies to the removal are the same as after a break that the last server has missed.
TEST_F(OvertakenRelease, ReportsNoBreakIfTheRivalHasCompletedTheRemoval) {
  cluster.release(holder);
  deliver(holder, {2});
  take_and_release([&](const FakeCluster::Message& message) {
    return message.server != (std::holds_alternative<Accept>(message.request) ? 2U : 0U);
  });
  cluster.run_for({});
  EXPECT_FALSE(reports_break());
}

}  // namespace
}  // namespace dexlock::session_rivals_test
