// Heartbeats of which a session hears no more than that they were noted.
#include <gtest/gtest.h>

#include "cluster.hpp"

namespace dexlock::session_brief_test {
namespace {

using namespace std::chrono_literals;

struct SessionBriefTest : testing::Test {
  SessionBriefTest() {
    cluster.acquire(a);
    cluster.run_for(3s);
  }
  auto renew() { return cluster.session(a).renew_briefly(cluster.clock(a)); }
  SessionOutput reply(std::size_t server, AttemptId attempt, bool noted) {
    return cluster.session(a).on_brief_reply(server, attempt, noted, cluster.clock(a));
  }
  Nanoseconds start() { return cluster.session(a).lease_deadline()->start().boot; }

  FakeCluster cluster{3};
  std::size_t a = cluster.add("a");
};

TEST_F(SessionBriefTest, AMajorityProlongsTheLeaseFromTheSending) {
  const Nanoseconds sent = cluster.clock(a).boot;
  const auto renewal = renew().value();
  cluster.pass(1s);
  reply(0, renewal.attempt, true);
  reply(0, renewal.attempt, true);
  const SessionOutput declined = reply(1, renewal.attempt, false);
  EXPECT_LT(start(), sent);
  ASSERT_EQ(declined.sends.size(), 1U);
  EXPECT_EQ(declined.sends[0].server, 1U);
  EXPECT_EQ(declined.sends[0].attempt, renewal.attempt);
  EXPECT_EQ(std::get<Heartbeat>(declined.sends[0].request).beat, renewal.beat.beat);
  reply(2, renewal.attempt, true);
  EXPECT_EQ(start(), sent);
}

TEST_F(SessionBriefTest, ALateAnswerBringsNoLeaseBack) {
  cluster.pass(5s);
  const auto renewal = renew().value();
  reply(0, renewal.attempt, true);
  cluster.pass(6s);
  EXPECT_FALSE(renew());
  EXPECT_TRUE(std::holds_alternative<Lost>(reply(1, renewal.attempt, true).events.at(0)));
  EXPECT_FALSE(cluster.holds(a));
}

TEST_F(SessionBriefTest, ItWantsWholeAnswersOnceAnotherHasChangedTheRecord) {
  cluster.amend(cluster.add("operator"), PutOnHold{"repairs"});
  cluster.run_for(3s);
  EXPECT_TRUE(cluster.holds(a));
  EXPECT_FALSE(renew());
}

TEST_F(SessionBriefTest, ItWantsWholeAnswersWhileSomebodyWaits) {
  cluster.server(1).soft.tickets.push_back({.claim = {{"b"}}});
  cluster.run_for(3s);
  EXPECT_FALSE(renew());
  cluster.server(1).soft.tickets.clear();
  cluster.run_for(3s);
  EXPECT_TRUE(renew());
}

}  // namespace
}  // namespace dexlock::session_brief_test
