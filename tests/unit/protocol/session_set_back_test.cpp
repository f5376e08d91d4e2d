// Servers that were set back to an earlier state, and a client whose host knows better.
#include <gtest/gtest.h>

#include "cluster.hpp"

namespace dexlock::session_set_back_test {
namespace {

using namespace std::chrono_literals;

struct SessionSetBackTest : testing::Test {
  SessionSetBackTest() {
    cluster.fast_ballots = true;
    before = cluster.add("a");
    take_and_release();
    for (std::size_t server = 0; server < 3; ++server) {
      copies.push_back(cluster.server(server).durable);
    }
    for (int i = 0; i < 4; ++i) {
      take_and_release();
    }
    known = cluster.session(before).highest_token();
  }

  void take_and_release() {
    cluster.acquire(before);
    cluster.run_for(1s);
    ASSERT_TRUE(cluster.holds(before));
    cluster.release(before);
    cluster.run_for(1s);
  }

  void set_back(std::size_t servers) {
    for (std::size_t server = 0; server < servers; ++server) {
      cluster.server(server).durable = copies[server];
    }
  }

  std::size_t add_one_who_knows(bool fast_ballots) {
    cluster.fast_ballots = fast_ballots;
    const std::size_t client = cluster.add("b");
    cluster.client(client).setup.known_token = known;
    cluster.start(client);
    return client;
  }

  void expect_refusal(std::size_t client) {
    EXPECT_FALSE(cluster.holds(client));
    EXPECT_EQ(cluster.count<Granted>(client), 0U);
    ASSERT_EQ(cluster.count<Closed>(client), 1U);
    for (const Event& event : cluster.client(client).events) {
      if (const auto* closed = std::get_if<Closed>(&event)) {
        EXPECT_EQ(closed->declined, Declined::set_back);
        EXPECT_FALSE(closed->waits);
      }
    }
  }

  FakeCluster cluster{3};
  std::size_t before = 0;
  std::vector<Durable> copies;
  FencingToken known;
};

TEST_F(SessionSetBackTest, KnowsTheHighestTokenThatAMajorityShows) {
  EXPECT_EQ(known, FencingToken{5});
}

TEST_F(SessionSetBackTest, TakesNoTokenAgainFromTwoServersOfThree) {
  set_back(2);
  const std::size_t client = add_one_who_knows(false);
  cluster.acquire(client);
  cluster.run_for(5s, FakeCluster::to({0, 1}));
  expect_refusal(client);
}

TEST_F(SessionSetBackTest, GoesOnWithAServerThatWasNotSetBack) {
  set_back(2);
  const std::size_t client = add_one_who_knows(false);
  cluster.acquire(client);
  cluster.run_for(5s, FakeCluster::to({1, 2}));
  ASSERT_TRUE(cluster.holds(client));
  EXPECT_GT(cluster.session(client).token(), known);
}

TEST_F(SessionSetBackTest, GivesBackWhatAFastBallotGranted) {
  set_back(3);
  const std::size_t client = add_one_who_knows(true);
  cluster.acquire(client);
  cluster.run_for(5s);
  expect_refusal(client);
  cluster.release(client);
  cluster.run_for(5s);
  EXPECT_EQ(cluster.count<Released>(client), 1U);
  EXPECT_TRUE(record_of(state_of(cluster.server(0).durable, {}, {})).is_free());
}

TEST_F(SessionSetBackTest, InheritsNothingFromWhoDoesNotKnow) {
  set_back(3);
  cluster.client(before).setup.queues = true;
  cluster.start(before);
  cluster.acquire(before);
  cluster.run_for(1s);
  ASSERT_TRUE(cluster.holds(before));
  const std::size_t client = add_one_who_knows(false);
  cluster.client(client).setup.queues = true;
  cluster.start(client);
  cluster.acquire(client);
  cluster.run_for(3s);
  EXPECT_EQ(cluster.count<Closed>(client), 0U);
  cluster.release(before);
  cluster.run_for(5s);
  expect_refusal(client);
}

}  // namespace
}  // namespace dexlock::session_set_back_test
