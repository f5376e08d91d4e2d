#include "client/engine/reply_limits.hpp"

#include <gtest/gtest.h>

namespace dexlock::reply_limits_test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kRead = 0;
constexpr std::size_t kWrite = 1;

class ReplyLimitsTest : public ::testing::Test {
 protected:
  void answer(std::size_t kind, SteadyTime::duration took) {
    PendingRequest answered;
    answered.kind = kind;
    answered.sent_at = now;
    now += took;
    limits.measure(answered, now);
  }

  SteadyTime now{};
  ReplyDelay call_delay;
  ReplyLimits limits{5s, call_delay, true};
};

TEST_F(ReplyLimitsTest, GivesAFastServerTheUsualLimit) {
  answer(kWrite, 1ms);
  EXPECT_EQ(limits.limit(Traffic::ordinary), 5s);
}

TEST_F(ReplyLimitsTest, RemembersASlowWriteUntilAWriteIsFast) {
  answer(kWrite, 4s);
  answer(kRead, 1ms);
  EXPECT_EQ(limits.limit(Traffic::ordinary), 12s);
  answer(kWrite, 1ms);
  EXPECT_EQ(limits.limit(Traffic::ordinary), 5s);
}

TEST_F(ReplyLimitsTest, DoesNotMistakeOneStallForJitter) {
  const std::size_t vote = Request(Fast{}).index();
  for (const auto took : {1ms, 1ms, 1500ms, 1ms}) {
    answer(vote, took);
    EXPECT_LT(limits.jitter(), 2ms);
  }
}

TEST_F(ReplyLimitsTest, FollowsTheJitterOfABusyServer) {
  const std::size_t vote = Request(Fast{}).index();
  for (int round = 0; round < 10; ++round) {
    answer(vote, 5ms);
    answer(vote, 15ms);
  }
  EXPECT_GT(limits.jitter(), 9ms);
  EXPECT_LE(limits.jitter(), 10ms);
}

TEST_F(ReplyLimitsTest, DistinguishesAGrowingBacklogOfVotesFromOneStall) {
  VoteTimes stalled;
  VoteTimes behind;
  for (int vote = 0; vote < 4; ++vote) {
    stalled.observe(now + vote * 10ms, now + 100ms);
    behind.observe(now + vote * 10ms, now + (vote + 1) * 100ms);
  }
  EXPECT_EQ(stalled.shortest(), 0ms);
  EXPECT_EQ(behind.shortest(), 100ms);
}

TEST_F(ReplyLimitsTest, AllowsForAllCallsOfOneRequest) {
  call_delay.observe(1s, now);
  EXPECT_EQ(limits.limit(Traffic::ordinary), kCallsPerRequestMax * 1s);
}

TEST_F(ReplyLimitsTest, NoticesASilentServerWithinAThirdOfTheLease) {
  answer(kWrite, 20s);
  PendingRequest pending;
  pending.requester = std::make_shared<Requester>("job", nullptr, 30s);
  pending.since = now;
  EXPECT_EQ(limits.deadline(pending), now + 60s);
  pending.traffic = Traffic::renewal;
  EXPECT_EQ(limits.deadline(pending), now + 10s);
}

}  // namespace
}  // namespace dexlock::reply_limits_test
