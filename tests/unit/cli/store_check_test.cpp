#include "cli/failover/store_check.hpp"

#include <gmock/gmock.h>

namespace dexlock::store_check_test {
namespace {

using namespace std::chrono_literals;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

SiteReading survey_with(const std::vector<std::chrono::milliseconds>& delays) {
  ServersStatus servers{.group = "g", .majority = delays.size() / 2 + 1};
  for (const auto delay : delays) {
    servers.servers.push_back({.reachable = true, .votes = true, .answer = delay});
  }
  return {.locks = {.servers = servers}, .servers = servers};
}

PackageFindings findings_of(const SiteReading& survey) {
  return check_store({.name = "web", .timeout = 4s, .stop_timeout = 20s}, survey);
}

TEST(StoreCheck, ComparesTheTimeoutWithTheDelayOfAMajority) {
  const PackageFindings quick = findings_of(survey_with({1ms, 9s, 2ms}));
  EXPECT_THAT(quick.problems, IsEmpty());
  EXPECT_THAT(quick.notes, IsEmpty());
  const PackageFindings slow = findings_of(survey_with({1ms, 9s, 1s}));
  EXPECT_THAT(slow.problems, IsEmpty());
  EXPECT_THAT(slow.notes, ElementsAre(HasSubstr("can easily lose its lock")));
  EXPECT_THAT(findings_of(survey_with({2s})).problems,
              ElementsAre(HasSubstr("set timeout to at least 20")));
}

TEST(StoreCheck, AServerThatGoesDownDuringTheTestWriteIsNotAProblemOfThePackage) {
  SiteReading survey = survey_with({1ms});
  survey.servers.servers = {{.reachable = true, .trouble = "db: permission denied"}};
  EXPECT_THAT(findings_of(survey).problems, ElementsAre(HasSubstr("db: permission denied")));
  survey.servers.servers = {{.trouble = "db: connection refused"}};
  EXPECT_THAT(findings_of(survey).problems, IsEmpty());
}

TEST(StoreCheck, SaysHowLongADatabaseFailoverKeepsThePackageDown) {
  SiteReading survey = survey_with({1ms});
  survey.store.failover_wait = 5min;
  EXPECT_THAT(findings_of(survey).notes, ElementsAre(HasSubstr("--failover-wait 24s")));
  survey.store.failover_wait = 24s;
  EXPECT_THAT(findings_of(survey).notes, ElementsAre(HasSubstr("24 s; a lower max_timeout")));
  survey.store.is_failover_lossless = true;
  EXPECT_THAT(findings_of(survey).notes, ElementsAre(HasSubstr("keeps running")));
}

TEST(StoreCheck, ReportsALockThatHasMoved) {
  SiteReading survey = survey_with({1ms});
  survey.locks.locks = {{.name = "failover/web", .closed = "moved: to group 7"},
                        {.name = "failover/web/control", .closed = "moved: to group 7"}};
  EXPECT_THAT(findings_of(survey).problems, ElementsAre(HasSubstr("has moved: to group 7")));
}

}  // namespace
}  // namespace dexlock::store_check_test
