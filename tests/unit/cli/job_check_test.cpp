#include "cli/inspect/job_check.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>

namespace dexlock::job_check_test {
namespace {

using namespace std::chrono_literals;
using std::chrono::milliseconds;
using testing::EndsWith;
using testing::HasSubstr;

constexpr milliseconds kNow{1'800'000'000'000};

JobCheck check_success(milliseconds ago, const JobOutcome& outcome = {.succeeded = true}) {
  const LastJob job{.outcome = outcome,
                    .last_success = std::chrono::system_clock::time_point(kNow - ago)};
  JobCheck check = check_job("backup", job, 26h, kNow);
  check.reasons = job_reasons({.last_run = job}, {});
  return check;
}

TEST(JobCheck, IsOverdueOnlyAfterTheLimit) {
  EXPECT_EQ(check_success(26h).status, ExitStatus::ok);
  EXPECT_EQ(check_success(26h + 1ms).status, ExitStatus::overdue);
  EXPECT_EQ(job_check_line(check_success(27h + 30s, {.succeeded = true, .duration = 1500ms})),
            "CRITICAL - backup: last succeeded 1 d 3 h ago (limit: 1 d 2 h) | "
            "age=97230s;;93600;0 duration=1.500s;;;0 exit_status=0");
}

TEST(JobCheck, ToleratesASmallClockSkewButNotASuccessInTheFuture) {
  EXPECT_EQ(check_success(-5min).status, ExitStatus::ok);
  EXPECT_EQ(check_success(-5min).age, 0ms);
  EXPECT_EQ(check_success(-6min).status, ExitStatus::unknown);
  EXPECT_THAT(job_check_line(check_success(-6min)), HasSubstr("in the future"));
}

TEST(JobCheck, AHostNameCannotAddLinesOrPerformanceData) {
  const std::string line =
      job_check_line(check_success(1h, {.exit_status = 7, .host = "a|age=0 | b\nOK"}));
  EXPECT_EQ(std::ranges::count(line, '|'), 1);
  EXPECT_EQ(std::ranges::count(line, '\n'), 0);
  EXPECT_THAT(line, EndsWith("status 7 | age=3600s;;93600;0 duration=0.000s;;;0 exit_status=7"));
}

}  // namespace
}  // namespace dexlock::job_check_test
