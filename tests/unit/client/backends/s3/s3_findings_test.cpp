#include "client/backends/s3/plugin/s3_findings.hpp"

#include <gtest/gtest.h>

namespace dexlock::s3_findings_test {
namespace {

Grade grade(const char* setting, const std::string& rule) {
  return judge_s3_setting(setting, {200, "<Rule>" + rule + "</Rule>"}, "locks/").level;
}

TEST(S3Findings, ReportsOnlyRulesThatReachTheLocks) {
  const std::string expiry = "<Expiration><Days>9</Days></Expiration>";
  EXPECT_EQ(grade("lifecycle", expiry), Grade::fail);
  EXPECT_EQ(grade("lifecycle", expiry + "<Prefix>locks/lock/a</Prefix>"), Grade::fail);
  EXPECT_EQ(grade("lifecycle", expiry + "<Prefix>logs/</Prefix>"), Grade::ok);
  EXPECT_EQ(grade("lifecycle", expiry + "<Status>Disabled</Status>"), Grade::ok);
  EXPECT_EQ(grade("lifecycle", "<NoncurrentDays>1</NoncurrentDays>"), Grade::ok);
  const auto move_to = [](const std::string& target) {
    return "<Transition><Days>9</Days><StorageClass>" + target + "</StorageClass></Transition>";
  };
  EXPECT_EQ(grade("lifecycle", move_to("STANDARD_IA")), Grade::ok);
  EXPECT_EQ(grade("lifecycle", move_to("STANDARD_IA") + move_to("GLACIER")), Grade::fail);
  EXPECT_EQ(grade("lifecycle", "<Expiration><Days"), Grade::warn);
  EXPECT_EQ(grade("versioning", "<Status>Enabled</Status>"), Grade::warn);
  EXPECT_EQ(grade("replication",
                  "<DeleteMarkerReplication><Status>Disabled</Status></DeleteMarkerReplication>"
                  "<Status>Enabled</Status>"),
            Grade::warn);
}

TEST(S3Findings, TwoWinnersFail) {
  EXPECT_EQ(judge_s3_race(1, 8).level, Grade::ok);
  EXPECT_EQ(judge_s3_race(2, 8).level, Grade::fail);
}

TEST(S3Findings, UnreadableSettingsAreNotOk) {
  for (const char* setting : kS3Settings) {
    const StoreFinding finding = judge_s3_setting(setting, {403, ""}, "");
    EXPECT_EQ(finding.level, Grade::warn);
    EXPECT_TRUE(finding.remedy.contains("allow s3:Get"));
  }
  EXPECT_EQ(judge_s3_setting("lifecycle", {501, ""}, "").level, Grade::warn);
  EXPECT_EQ(judge_s3_setting("lifecycle", {404, ""}, "").level, Grade::ok);
  EXPECT_EQ(judge_s3_setting("replication", {501, ""}, "").level, Grade::ok);
}

}  // namespace

}  // namespace dexlock::s3_findings_test
