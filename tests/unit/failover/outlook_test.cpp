// What a supervisor wants of its package before and after it knows what operators want.
#include "failover/rules/outlook.hpp"

#include <gtest/gtest.h>

namespace dexlock::outlook_test {
namespace {

using namespace std::chrono_literals;
using enum PackageState;

using Acts = PackageMachine::Acts;

const PlacementSettings kWeb{.name = "web"};

PackageViews wanted(const ControlRecord& control, std::vector<HostView> hosts = {}) {
  return {{"web", {.name = "web", .control = control, .hosts = std::move(hosts)}}};
}

// A host that wants the package, and what it does by its outlook.
struct Host {
  Outlook outlook{"a"};
  PackageMachine machine{{}, 0s};

  Wish wish(Nanoseconds now) { return outlook.wish(kWeb, machine, false, now); }
  PackageMachine::Acts follow(Nanoseconds now) { return machine.wish(wish(now), now); }
  PackageMachine::Acts gets_the_lock(Nanoseconds now) {
    static_cast<void>(machine.wish({.maintenance = true}, now));
    static_cast<void>(machine.granted(now));
    return follow(now);
  }
};

TEST(Outlook, WhatIsFoundIsLeftAloneUntilTheFirstLook) {
  Host host;
  EXPECT_TRUE(host.wish(9s).maintenance);
  EXPECT_EQ(host.gets_the_lock(10s), Acts{});
  host.outlook.saw(wanted({.maintenance = true}), 11s);
  EXPECT_EQ(host.follow(12s), Acts{});
  host.outlook.saw(wanted({}), 13s);
  EXPECT_EQ(host.follow(14s), Acts{Act::probe});
}

TEST(Outlook, ARequestIsStalledOnlyIfTheLockStaysFree) {
  Host host;
  const auto is_stalled_at = [&](Nanoseconds now, std::uint64_t token) {
    host.outlook.saw({{"web", {.name = "web", .token = token}}}, now);
    static_cast<void>(host.follow(now));
    return host.outlook.is_stalled();
  };
  EXPECT_FALSE(is_stalled_at(1s, 7));
  EXPECT_FALSE(is_stalled_at(60s, 7));
  EXPECT_FALSE(is_stalled_at(61s, 0));
  EXPECT_TRUE(is_stalled_at(70s, 0));
  EXPECT_FALSE(is_stalled_at(71s, 8));
}

TEST(Outlook, ALockThatCameLaterThanTheLastLookStartsNothing) {
  Host host;
  host.outlook.saw(wanted({}), 1s);
  EXPECT_EQ(host.follow(2s), Acts{Act::seek});
  EXPECT_EQ(host.gets_the_lock(100s), Acts{});
  host.outlook.saw(wanted({}), 99s);  // begun before, and slow
  EXPECT_EQ(host.follow(101s), Acts{});
  host.outlook.saw(wanted({.run = false}), 102s);
  const Wish wish = host.wish(103s);
  EXPECT_FALSE(wish.run);
  EXPECT_FALSE(wish.maintenance);
}

TEST(Outlook, ALockThatComesBackAtOnceIsANewOne) {
  Host host;
  EXPECT_EQ(host.gets_the_lock(1s), Acts{});
  host.outlook.saw(wanted({.run = false}), 2s);
  EXPECT_EQ(host.follow(3s), Acts{Act::probe});
  EXPECT_EQ(host.machine.probed(Health::down, "", 3s), Acts{Act::release});
  host.outlook.saw(wanted({}), 4s);
  EXPECT_EQ(host.follow(5s), Acts{});
  EXPECT_EQ(host.machine.released(6s), Acts{Act::seek});
  EXPECT_EQ(host.gets_the_lock(7s), Acts{});
  host.outlook.saw(wanted({}), 8s);
  EXPECT_EQ(host.follow(9s), Acts{Act::probe});
}

TEST(Outlook, TheLastWordStandsUntilANewSupervisorHasLooked) {
  const HostReport found{.state = unknown, .since = 200, .token = 7, .digest = "new"};
  Outlook outlook("a");
  EXPECT_FALSE(outlook.report("web", found));
  const HostReport last{.state = running, .since = 100, .token = 7, .digest = "old"};
  outlook.saw(wanted({}, {{.name = "a", .report = last}}), 1s);
  const HostReport expected{.state = running, .since = 100, .token = 7, .digest = "new"};
  EXPECT_EQ(outlook.report("web", found), expected);
  HostReport other = found;
  other.token = 8;
  EXPECT_EQ(outlook.report("web", other), other);
}

TEST(Outlook, APackageKeepsRunningWhileTheReportOfItsDependencyMoves) {
  const PlacementSettings web{.name = "web", .after = {"db"}};
  const PackageMachine machine({}, 0s);
  Outlook outlook("a");
  const auto must_wait = [&](const PackageView& db) {
    outlook.saw({{"db", db}}, 1s);
    return outlook.wish(web, machine, false, 1s).elsewhere;
  };
  const HostReport runs{.state = running, .token = 7};
  EXPECT_FALSE(must_wait({.token = 7, .hosts = {{.name = "b", .alive = true, .report = runs}}}));
  EXPECT_FALSE(must_wait({.token = 7}));           // The report has left the old servers.
  EXPECT_FALSE(must_wait({.is_arriving = true}));  // It has not reached the new ones.
  EXPECT_FALSE(must_wait({.hosts = {{.name = "b", .report = runs}}, .is_arriving = true}));
  EXPECT_TRUE(must_wait({.hosts = {{.name = "b", .alive = true}}, .is_arriving = true}));
}

TEST(Outlook, APackageWhoseLockIsStillMovingIsStoppedOnlyIfEveryHostReportsThat) {
  PackageView view{.is_arriving = true};
  EXPECT_FALSE(view.is_stopped());
  view.hosts = {{.name = "a"}, {.name = "b", .report = {.state = running}}};
  EXPECT_FALSE(view.is_stopped());
  view.hosts.back().report.state = standby;
  EXPECT_TRUE(view.is_stopped());
}

}  // namespace
}  // namespace dexlock::outlook_test
