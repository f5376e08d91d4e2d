#include "failover/rules/stops_due.hpp"

#include <gmock/gmock.h>

namespace dexlock::stops_due_test {
namespace {

using namespace std::chrono_literals;
using Names = std::vector<std::string>;

PackageStep stop_of(const std::string& part, Nanoseconds limit = 1s) {
  return {.label = part,
          .words = {part, "stop"},
          .settings = {"OCF_RESKEY_CRM_meta_timeout=" + std::to_string(limit.count())},
          .limit = limit};
}

Names names_of(const std::vector<PackageStep>& steps) {
  Names names;
  for (const PackageStep& step : steps) {
    names.push_back(step.label);
  }
  return names;
}

TEST(StopsDue, WhatWasTakenOutIsStoppedInItsOldPlace) {
  EXPECT_EQ(names_of(stops_due({stop_of("server"), stop_of("mount"), stop_of("address")},
                               {stop_of("server"), stop_of("address")})),
            (Names{"server", "mount", "address"}));
}

TEST(StopsDue, WhatWasPutInIsStoppedFirst) {
  EXPECT_EQ(names_of(stops_due({stop_of("address")}, {stop_of("server"), stop_of("address")})),
            (Names{"server", "address"}));
  EXPECT_EQ(names_of(stops_due({}, {stop_of("address")})), Names{"address"});
}

TEST(StopsDue, AnotherTimeOrAnotherParameterIsAsTheFileSaysNow) {
  const auto due = stops_due({stop_of("address", 1s)}, {stop_of("address", 9s)});
  ASSERT_EQ(due.size(), 1U);
  EXPECT_EQ(due.front().limit, Nanoseconds(9s));
  PackageStep other = stop_of("address");
  other.settings.emplace_back("OCF_RESKEY_ip=10.0.0.2");
  EXPECT_EQ(stops_due({stop_of("address")}, {other}).size(), 2U);
}

TEST(StopsDue, WhatWasLearnedOfAPartStaysWithIt) {
  PackageStep learned = stop_of("server", 1s);
  learned.idle = 3;
  const auto due = stops_due({learned}, {stop_of("server", 9s)});
  ASSERT_EQ(due.size(), 1U);
  EXPECT_EQ(due.front().idle, 3);
}

}  // namespace
}  // namespace dexlock::stops_due_test
