// When a host leaves a package to another one, by what all hosts say.
#include "failover/rules/placement.hpp"

#include <gmock/gmock.h>

namespace dexlock::placement_test {
namespace {

using namespace std::chrono_literals;
using enum PackageState;

constexpr std::uint64_t kToken = 7;

HostView has_it(const std::string& name, PackageState state = running) {
  return {
      .name = name, .alive = true, .guarded = true, .report = {.state = state, .token = kToken}};
}

HostView stands_by(const std::string& name, bool ready = true) {
  return {.name = name, .alive = true, .report = {.ready = ready}};
}

PackageView view_of(const std::string& package, std::vector<HostView> hosts) {
  return {.name = package, .token = kToken, .control = {}, .hosts = std::move(hosts)};
}

// Of host a, which has seen that nothing is to be moved.
struct OnA {
  explicit OnA(PlacementSettings rules) : settings(std::move(rules)) { settings.name = "web"; }

  std::string elsewhere(const PackageViews& views, PackageState state = running) {
    return placement.elsewhere(settings, views, state, now);
  }

  PlacementSettings settings;
  Placement placement{"a"};
  Nanoseconds now = 100s;
};

PackageViews moved(PackageView view, std::string to) {
  view.control = {.move = 1, .to = std::move(to), .from = "a"};
  return {{"web", std::move(view)}};
}

TEST(Placement, IsMovedOnlyToAHostThatTakesIt) {
  for (const char* to : {"b", ""}) {
    OnA host({});
    const PackageView refused = view_of("web", {has_it("a"), stands_by("b", false)});
    EXPECT_EQ(host.elsewhere({{"web", refused}}), "");
    EXPECT_EQ(host.elsewhere(moved(refused, to)), "");
    const PackageView taken = view_of("web", {has_it("a"), stands_by("b")});
    EXPECT_THAT(host.elsewhere(moved(taken, to)), testing::StartsWith("it is being moved"));
    EXPECT_EQ(host.elsewhere(moved(view_of("web", {stands_by("a"), has_it("b")}), to)), "");
  }
}

TEST(Placement, AMoveIsForgottenAfterAWhile) {
  OnA host({});
  const PackageView view = view_of("web", {has_it("a"), stands_by("b")});
  EXPECT_EQ(host.elsewhere({{"web", view}}), "");
  EXPECT_NE(host.elsewhere(moved(view, "b")), "");
  host.now += 31s;
  EXPECT_EQ(host.elsewhere(moved(view, "b")), "");
}

TEST(Placement, AMoveThatWasAskedForBeforeTheFirstLookIsNone) {
  OnA host({});
  EXPECT_EQ(host.elsewhere(moved(view_of("web", {has_it("a"), stands_by("b")}), "b")), "");
}

TEST(Placement, APackageWithoutASupervisorGoesOnForThoseThatDependOnIt) {
  HostView orphan = has_it("a");
  orphan.alive = false;
  const PackageViews guarded{{"db", view_of("db", {orphan})}};
  EXPECT_EQ(OnA({.together = {"db"}, .after = {"db"}}).elsewhere(guarded), "");
  EXPECT_EQ(OnA({.apart = {"db"}}).elsewhere(guarded), "apart from db, which is active here");
  orphan.guarded = false;
  const PackageViews gone{{"db", view_of("db", {orphan})}};
  EXPECT_EQ(OnA({.after = {"db"}}).elsewhere(gone), "after db, which does not run");
  EXPECT_EQ(OnA({.apart = {"db"}}).elsewhere(gone), "");
}

}  // namespace
}  // namespace dexlock::placement_test
