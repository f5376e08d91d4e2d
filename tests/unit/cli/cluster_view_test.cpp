// What is told of hosts by what their locks show.
#include "failover/cluster_view.hpp"

#include <gtest/gtest.h>

#include "cli/inspect/site_reading.hpp"
#include "cli/text/failover_text.hpp"

namespace dexlock::cluster_view_test {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;
using testing::Not;

HolderStatus holder(std::uint32_t beat) { return {.token = 1, .timeout = 5s, .heartbeat = beat}; }

HolderStatus silent(HolderStatus sight, std::chrono::milliseconds time) {
  sight.silent_for = time;
  return sight;
}

HolderStatus renewed(HolderStatus sight) {
  sight.has_renewed = true;
  return silent(std::move(sight), 1s);
}

PackageViews views_of(const HolderStatus& sight) {
  LockStatus lock{.name = report_of("web", "a"),
                  .holders = {sight},
                  .value = text_of(HostReport{.state = PackageState::running, .token = 7})};
  SiteReading site{.locks = {.locks = {lock}}, .packages = package_views({lock})};
  note_heartbeats(site);
  return site.packages;
}

TEST(ClusterViewTest, AHostWhoseLeaseGoesOnIsNotConfirmedByThat) {
  const PackageViews views = views_of(holder(10));
  EXPECT_TRUE(views.at("web").hosts.front().alive);
  EXPECT_FALSE(views.at("web").hosts.front().confirmed);
  EXPECT_THAT(failover_table(views), HasSubstr("running, not confirmed"));
  EXPECT_THAT(failover_json(views), HasSubstr(R"("alive":true,"confirmed":false,"silent_ms":0)"));
}

TEST(ClusterViewTest, ANewSignOfLifeConfirmsIt) {
  EXPECT_FALSE(views_of(silent(holder(10), 1s)).at("web").hosts.front().confirmed);
  const PackageViews later = views_of(renewed(holder(20)));
  EXPECT_TRUE(later.at("web").hosts.front().confirmed);
  EXPECT_THAT(failover_table(later), Not(HasSubstr("confirmed")));
  EXPECT_THAT(failover_json(later), HasSubstr(R"("confirmed":true)"));
}

TEST(ClusterViewTest, OneOfThisMachineIsConfirmedByItsClock) {
  HolderStatus fresh = holder(10);
  fresh.heartbeat_age = 500ms;
  EXPECT_TRUE(views_of(fresh).at("web").hosts.front().confirmed);
  HolderStatus old = holder(10);
  old.heartbeat_age = 4s;
  old.unchanged = 3s;
  EXPECT_FALSE(views_of(old).at("web").hosts.front().confirmed);
  EXPECT_THAT(failover_table(views_of(silent(old, 4s))), HasSubstr("running, not heard for 4 s"));
}

TEST(ClusterViewTest, OneWhoseLeaseIsOverIsNeitherAliveNorConfirmed) {
  HolderStatus lapsed = holder(20);
  lapsed.lapsed = true;
  const PackageViews views = views_of(renewed(lapsed));
  EXPECT_FALSE(views.at("web").hosts.front().alive);
  EXPECT_FALSE(views.at("web").hosts.front().confirmed);
  EXPECT_THAT(failover_table(views), HasSubstr("no supervisor"));
}

LockStatus lock_under(std::uint64_t token, bool lapsed = false) {
  return {.name = lock_of("web"), .holders = {{.token = token, .lapsed = lapsed}}};
}

LockStatus report_from(const std::string& host, const HostReport& report, bool alive) {
  return {.name = report_of("web", host),
          .holders = {{.token = 1, .lapsed = !alive}},
          .value = text_of(report)};
}

TEST(ClusterViewTest, AHostHasThePackageAsLongAsItsGuardHasTheLock) {
  const HostReport last{.state = PackageState::running, .token = 7};
  const PackageView orphan =
      package_views({lock_under(7), report_from("a", last, false)}).at("web");
  ASSERT_NE(orphan.active(), nullptr);
  EXPECT_FALSE(orphan.is_stopped());
  EXPECT_THAT(failover_table({{"web", orphan}}), HasSubstr("running, no supervisor"));
  for (const LockStatus& over : {lock_under(7, true), lock_under(9)}) {
    const PackageView gone = package_views({over, report_from("a", last, false)}).at("web");
    EXPECT_EQ(gone.active(), nullptr);
  }
}

TEST(ClusterViewTest, IsStoppedOnceNobodyHasItOrItsLock) {
  const auto view = [](const LockStatus& lock, const HostReport& report) {
    return package_views({lock, report_from("a", report, true)}).at("web");
  };
  const LockStatus free{.name = lock_of("web")};
  EXPECT_TRUE(view(free, {}).is_stopped());
  EXPECT_FALSE(view(lock_under(7), {}).is_stopped());
  EXPECT_FALSE(view(free, {.state = PackageState::failed, .token = 7}).is_stopped());
}

TEST(ClusterViewTest, ShowsWhyAPackageWaits) {
  const HostReport report{.waits = "after db, which does not run"};
  const PackageViews views = package_views({report_from("a", report, true)});
  EXPECT_THAT(failover_table(views), HasSubstr("standby, waits: after db, which does not run"));
  EXPECT_THAT(failover_json(views), HasSubstr(R"("waits":"after db, which does not run")"));
}

TEST(ClusterViewTest, AReportFromBeforeADatabaseFailoverDoesNotCount) {
  const HolderStatus stand_in{.token = 900, .timeout = 5min, .is_stand_in = true};
  LockStatus report = report_from("a", {.state = PackageState::running, .token = 7}, true);
  report.holders = {stand_in};
  const PackageViews views =
      package_views({{.name = lock_of("web"), .holders = {stand_in}}, report}, {"db: 14 s left"});
  const PackageView& view = views.at("web");
  EXPECT_EQ(view.active(), nullptr);
  EXPECT_FALSE(view.is_stopped());
  EXPECT_EQ(state_text(view.hosts.front()), "blocked");
  EXPECT_THAT(failover_json(views), HasSubstr(R"(5 min | db: 14 s left"],"wait_ms":300000)"));
  EXPECT_THAT(failover_json(views), Not(HasSubstr(R"("running")")));
  // The package still runs if only the lock of its report was lost.
  EXPECT_NE(package_views({lock_under(7), report}).at("web").active(), nullptr);
}

}  // namespace
}  // namespace dexlock::cluster_view_test
