#include "protocol/lease/renewals.hpp"

#include <gtest/gtest.h>

namespace dexlock::renewals_test {
namespace {

using std::chrono::milliseconds;
using Progress = Renewals::Progress;
using Sign = Renewals::Sign;

constexpr milliseconds kLease{8000};

Instant at(int ms) { return Instant{milliseconds(ms), milliseconds(ms)}; }

class RenewalsTest : public testing::Test {
 protected:
  Progress hear(std::uint32_t attempt, std::size_t server, Sign sign) {
    auto* beat = renewals_.find(attempt);
    EXPECT_NE(beat, nullptr);
    return beat != nullptr ? renewals_.heard(*beat, server, sign) : Progress::none;
  }

  Renewals renewals_{3, LeaseDeadline(at(1000), milliseconds(900)), kLease, 0};
};

TEST_F(RenewalsTest, AMajorityProlongsTheBeliefFromBeforeTheHeartbeatLeft) {
  ASSERT_TRUE(renewals_.beat(7, at(1500)));
  EXPECT_EQ(hear(7, 0, Sign::acknowledged), Progress::none);
  EXPECT_EQ(renewals_.deadline().start(), at(1000));
  EXPECT_EQ(hear(7, 2, Sign::acknowledged), Progress::renewed);
  EXPECT_EQ(renewals_.deadline().start(), at(1500));
  EXPECT_EQ(renewals_.deadline().lease(), kLease) << "the short lease is a whole one now";
  EXPECT_EQ(hear(7, 1, Sign::acknowledged), Progress::none) << "told once";
}

TEST_F(RenewalsTest, ALateAnswerToAnEarlierHeartbeatTakesNothingBack) {
  ASSERT_TRUE(renewals_.beat(7, at(1200)));
  ASSERT_TRUE(renewals_.beat(8, at(1400)));
  for (const std::uint32_t attempt : {8U, 7U}) {
    EXPECT_EQ(hear(attempt, 0, Sign::acknowledged), Progress::none);
    EXPECT_EQ(hear(attempt, 1, Sign::acknowledged), Progress::renewed);
    EXPECT_EQ(renewals_.deadline().start(), at(1400));
  }
}

TEST_F(RenewalsTest, NumbersFollowTheClockAndAreSentOnce) {
  EXPECT_EQ(renewals_.beat(7, at(5000)), 50U);
  EXPECT_EQ(renewals_.beat(8, at(5000)), 51U);
  EXPECT_EQ(Renewals(3, renewals_.deadline(), kLease, 60).beat(9, at(5500)), 61U);
}

TEST_F(RenewalsTest, TellsWhenServersNeedTheRecordAnewAndWhenTooFewAnswer) {
  ASSERT_TRUE(renewals_.beat(7, at(1500)));
  EXPECT_EQ(hear(7, 0, Sign::blocked), Progress::none);
  EXPECT_EQ(hear(7, 1, Sign::blocked), Progress::blocked);
  ASSERT_TRUE(renewals_.beat(8, at(1600)));
  EXPECT_EQ(hear(8, 0, Sign::failed), Progress::none);
  EXPECT_EQ(hear(8, 1, Sign::failed), Progress::failed);
  EXPECT_EQ(hear(8, 2, Sign::failed), Progress::none) << "told once";
}

}  // namespace
}  // namespace dexlock::renewals_test
