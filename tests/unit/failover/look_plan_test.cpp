#include "failover/rules/look_plan.hpp"

#include <gtest/gtest.h>

namespace dexlock::look_plan_test {
namespace {

using namespace std::chrono_literals;
using Indices = std::vector<std::size_t>;

Resource looked_at_every(Nanoseconds interval, const std::string& name) {
  return {.kind = ResourceKind::agent, .name = name, .times = {.interval = interval}};
}

const StepEnd kUp{.status = 0};
const StepEnd kDegraded{.status = 190};

TEST(LookPlan, EachAtItsOwnInterval) {
  const std::vector<Resource> both{looked_at_every(1s, "often"), looked_at_every(10s, "seldom")};
  LookPlan plan;
  EXPECT_EQ(plan.begin(both, true, 100s), (Indices{0, 1}));
  EXPECT_EQ(plan.end(both, {kUp, kUp}).health, Health::up);
  EXPECT_EQ(plan.begin(both, false, 101s), Indices{0});
  EXPECT_EQ(plan.end(both, {kUp}).health, Health::up);
  EXPECT_EQ(plan.begin(both, false, 110s), (Indices{0, 1}));
}

TEST(LookPlan, WhatIsNotWellIsLookedAtEachTime) {
  const std::vector<Resource> both{looked_at_every(1s, "often"), looked_at_every(10s, "seldom")};
  LookPlan plan;
  static_cast<void>(plan.begin(both, true, 100s));
  EXPECT_EQ(plan.end(both, {kUp, kDegraded}).health, Health::degraded);
  EXPECT_EQ(plan.begin(both, false, 101s), (Indices{0, 1}));
}

TEST(LookPlan, ALastResultStandsWhileTheOtherFails) {
  const std::vector<Resource> both{looked_at_every(1s, "often"), looked_at_every(10s, "seldom")};
  LookPlan plan;
  static_cast<void>(plan.begin(both, true, 100s));
  static_cast<void>(plan.end(both, {kUp, kUp}));
  static_cast<void>(plan.begin(both, false, 101s));
  const Sight sight = plan.end(both, {{.status = 7}});
  EXPECT_EQ(sight.health, Health::partly);
  EXPECT_EQ(sight.detail, "often: status exited with status 7");
}

TEST(LookPlan, WhatIsNotDueIsAsItWasSeen) {
  const std::vector<Resource> one{looked_at_every(10s, "seldom")};
  LookPlan plan;
  static_cast<void>(plan.begin(one, true, 100s));
  static_cast<void>(plan.end(one, {kUp}));
  EXPECT_EQ(plan.begin(one, false, 101s), Indices{});
  EXPECT_EQ(plan.end(one, {}).health, Health::up);
}

TEST(LookPlan, WhatWasNotAnsweredIsUnclear) {
  const std::vector<Resource> both{looked_at_every(0s, "one"), looked_at_every(0s, "two")};
  LookPlan plan;
  static_cast<void>(plan.begin(both, true, 100s));
  EXPECT_EQ(plan.end(both, {kUp}).health, Health::unclear);
}

TEST(LookPlan, OtherResourcesAreNewOnes) {
  LookPlan plan;
  const std::vector<Resource> one{looked_at_every(10s, "one")};
  const std::vector<Resource> two{looked_at_every(10s, "one"), looked_at_every(10s, "two")};
  static_cast<void>(plan.begin(one, true, 100s));
  EXPECT_EQ(plan.end(two, {kUp}).health, Health::up);
  EXPECT_EQ(plan.begin(two, false, 101s), (Indices{0, 1}));
}

Health looked(LookPlan& plan, const std::vector<Resource>& resources, int status) {
  static_cast<void>(plan.begin(resources, true, 100s));
  return plan.end(resources, {{.status = status}}).health;
}

TEST(LookPlan, WhatAStatusSaysBeforeAStartMeansDownFromThenOn) {
  const std::vector<Resource> script{{.kind = ResourceKind::script, .name = "web"}};
  LookPlan plan;
  EXPECT_EQ(looked(plan, script, 3), Health::down);
  plan.set_past(Past::started);
  EXPECT_EQ(looked(plan, script, 0), Health::up);
  EXPECT_EQ(looked(plan, script, 2), Health::degraded);
  EXPECT_EQ(looked(plan, script, 3), Health::down);
  EXPECT_EQ(plan.idle_at(script, 0), 3);
}

TEST(LookPlan, WhatWasLearnedIsOfUseToALaterPlan) {
  const std::vector<Resource> script{{.kind = ResourceKind::script, .name = "web"}};
  LookPlan plan;
  plan.recall({3});
  plan.set_past(Past::started);
  EXPECT_EQ(looked(plan, script, 3), Health::down);
  EXPECT_EQ(looked(plan, script, 77), Health::unclear);
}

TEST(LookPlan, AStatusThatSaysDegradedBeforeAStartIsBelievedAfterOne) {
  const std::vector<Resource> script{{.kind = ResourceKind::script, .name = "web"}};
  LookPlan plan;
  EXPECT_EQ(looked(plan, script, 2), Health::down);
  plan.set_past(Past::tried);
  EXPECT_EQ(looked(plan, script, 2), Health::down);
  EXPECT_EQ(plan.idle_at(script, 0), 2);
  plan.set_past(Past::started);
  EXPECT_EQ(looked(plan, script, 2), Health::degraded);
  EXPECT_EQ(plan.idle_at(script, 0), std::nullopt);
}

TEST(LookPlan, AnAgentThatIsNotInstalledIsDownAndOneThatFailsIsCritical) {
  const std::vector<Resource> agent{{.kind = ResourceKind::agent, .name = "x/web"}};
  LookPlan plan;
  EXPECT_EQ(looked(plan, agent, 5), Health::down);
  EXPECT_EQ(looked(plan, agent, 1), Health::critical);
}

TEST(LookPlan, AScriptThatSaysUpBeforeAStartIsDoubted) {
  const std::vector<Resource> both{{.kind = ResourceKind::unit, .name = "a.service"},
                                   {.kind = ResourceKind::script, .name = "web"}};
  LookPlan plan;
  static_cast<void>(plan.begin(both, true, 100s));
  EXPECT_TRUE(plan.end(both, {{.output = "inactive"}, {.status = 0}}).doubtful);
  static_cast<void>(plan.begin(both, true, 100s));
  EXPECT_FALSE(plan.end(both, {{.output = "active"}, {.status = 1}}).doubtful);
  plan.set_past(Past::started);
  static_cast<void>(plan.begin(both, true, 100s));
  EXPECT_FALSE(plan.end(both, {{.output = "active"}, {.status = 0}}).doubtful);
}

}  // namespace
}  // namespace dexlock::look_plan_test
