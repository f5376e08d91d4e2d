#include "os/platform/wall_steps.hpp"

#include <gtest/gtest.h>

#include "os/duration_text.hpp"

namespace dexlock::wall_steps_test {
namespace {

using namespace std::chrono_literals;

constexpr Nanoseconds kOffset = 500'000h;
constexpr Nanoseconds kMargin = 2 * WallSteps::kResolution;

Nanoseconds after(WallSteps& steps, Nanoseconds shift) {
  return steps.update([shift] { return kOffset + shift; });
}

TEST(WallSteps, CountsASleepOnce) {
  WallSteps steps;
  EXPECT_EQ(after(steps, 0s), 0s);
  EXPECT_EQ(after(steps, 1h), 1h + kMargin);
  EXPECT_EQ(after(steps, 1h), 1h + kMargin);
}

TEST(WallSteps, AStepBackNeitherReducesTheSumNorHidesALaterSleep) {
  WallSteps steps;
  after(steps, 0s);
  after(steps, 10s);
  EXPECT_EQ(after(steps, -1h), 10s + kMargin);
  EXPECT_EQ(after(steps, -1h + 5s), 15s + 2 * kMargin);
}

TEST(WallSteps, AStepOfYearsCountsOnlyAsMuchAsIsNeededToEndAnyLease) {
  WallSteps steps;
  after(steps, 0s);
  EXPECT_EQ(after(steps, std::chrono::years(30)), WallSteps::kLongestStep);
  EXPECT_GT(WallSteps::kLongestStep, 2 * kDurationMax);
}

TEST(WallSteps, IgnoresJitterButNotManySmallSteps) {
  WallSteps steps;
  for (int reading = 0; reading < 1000; ++reading) {
    EXPECT_EQ(after(steps, reading % 2 * 1ms), 0s);
  }
  for (auto shift = 0ms; shift < 900ms; ++shift) {
    after(steps, shift);
  }
  EXPECT_EQ(after(steps, 900ms), 900ms);
}

TEST(WallSteps, AReaderThatIsInterruptedByASleepDoesNotUndoIt) {
  WallSteps steps;
  after(steps, 0s);
  const auto interrupted = [&] {
    after(steps, 1h);
    return kOffset;
  };
  EXPECT_EQ(steps.update(interrupted), 1h + kMargin);
  EXPECT_EQ(after(steps, 1h), 1h + kMargin);
}

}  // namespace
}  // namespace dexlock::wall_steps_test
