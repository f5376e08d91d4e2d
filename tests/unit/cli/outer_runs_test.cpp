#include "cli/run/outer_runs.hpp"

#include <gtest/gtest.h>
#include <signal.h>
#include <stdlib.h>

#include <string>

namespace dexlock::outer_runs_test {
namespace {

class OuterRuns : public ::testing::Test {
 protected:
  void SetUp() override {
    before_ = ::signal(SIGINT, SIG_DFL);
    const std::string setting = held_around_command("x=5");
    ::setenv("DEXLOCK_HELD", setting.substr(setting.find('=') + 1).c_str(), 1);
  }
  void TearDown() override {
    ::unsetenv("DEXLOCK_HELD");
    ::signal(SIGINT, before_);
  }

 private:
  void (*before_)(int) = nullptr;
};

TEST_F(OuterRuns, WhoeverWantsItAloneWaitsForAllHolders) {
  EXPECT_TRUE(waits_for_outer_run({.name = "x", .holders = {4, 5}}, {}));
  EXPECT_FALSE(waits_for_outer_run({.name = "x", .holders = {4}}, {}));
  EXPECT_FALSE(waits_for_outer_run({.name = "y", .holders = {5}}, {}));
}

TEST_F(OuterRuns, APermitMayComeFromSomebodyElse) {
  const Sharing permit{.mode = Sharing::Mode::permits, .permits = 1, .of = 2};
  EXPECT_FALSE(waits_for_outer_run({.name = "x", .holders = {4, 5}}, permit));
  EXPECT_TRUE(waits_for_outer_run({.before = 1, .name = "x", .holders = {5}}, permit));
  EXPECT_TRUE(waits_for_outer_run({.name = "x", .holders = {5}}, permit));
}

TEST_F(OuterRuns, WhatIsInTheBackgroundMayOutliveThem) {
  ::signal(SIGINT, SIG_IGN);
  EXPECT_FALSE(waits_for_outer_run({.name = "x", .holders = {5}}, {}));
}

}  // namespace
}  // namespace dexlock::outer_runs_test
