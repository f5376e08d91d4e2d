#include "os/process/pause_meter.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>

namespace dexlock::pause_meter_test {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;
using testing::Not;

TEST(PauseMeter, BlamesTheServersIfTheLoopWokeUpOnTime) {
  PauseMeter meter;
  meter.plan(24s, 27s);
  EXPECT_EQ(meter.explain_loss("", 27s, 0s, 30s),
            "no majority of the lock servers confirmed it in time");
}

TEST(PauseMeter, BlamesALongPause) {
  PauseMeter meter;
  meter.plan(0s, 6s);
  const auto reason = meter.explain_loss("", 66s, 0s, 30s);
  EXPECT_THAT(reason, HasSubstr("paused for at least 1 min"));
  EXPECT_THAT(reason, Not(HasSubstr("lock servers")));
}

TEST(PauseMeter, NamesBothCausesAfterAShorterPause) {
  PauseMeter meter;
  meter.plan(0s, 6s);
  meter.plan(14s, 27s);
  EXPECT_THAT(meter.explain_loss("", 27s, 0s, 30s),
              HasSubstr("in time, and this process was paused for at least 8 s"));
}

TEST(PauseMeter, IgnoresAPauseBeforeTheLastRenewal) {
  PauseMeter meter;
  meter.plan(0s, 6s);
  meter.plan(26s, 127s);
  EXPECT_THAT(meter.explain_loss("", 127s, 100s, 30s), Not(HasSubstr("paused")));
}

TEST(PauseMeter, KeepsAMoreSpecificReason) {
  PauseMeter meter;
  meter.plan(0s, 6s);
  EXPECT_EQ(meter.explain_loss("it was broken", 66s, 0s, 30s), "it was broken");
}

}  // namespace
}  // namespace dexlock::pause_meter_test
