#include "cli/dashboard/job_runs.hpp"

#include <gtest/gtest.h>

namespace dexlock::job_runs_test {
namespace {

using namespace std::chrono_literals;

// Returns a successful run of ten minutes for each of the days.
std::vector<HoldStatus> on_days(const std::vector<int>& days) {
  std::vector<HoldStatus> holds;
  for (const int day : days) {
    const std::chrono::system_clock::time_point started(day * 24h);
    holds.push_back(
        {.token = holds.size() + 1,
         .how = "released",
         .outcome = JobOutcome{.succeeded = true, .started = started, .duration = 10min}});
  }
  return holds;
}

std::vector<JobPause> pauses(const std::vector<int>& days, std::chrono::hours now) {
  return job_pauses(job_runs({}, on_days(days), now), now);
}

TEST(JobRuns, AMissedNightIsAPause) {
  const auto found = pauses({1, 2, 3, 5, 6}, 6 * 24h);
  ASSERT_EQ(found.size(), 1U);
  EXPECT_LT(found[0].from, 4 * 24h);
  EXPECT_GT(found[0].to, 4 * 24h);
}

TEST(JobRuns, ARunThatTheHistoryHasLostIsNotAPause) {
  auto holds = on_days({1, 2, 3, 4, 5, 6});
  holds.erase(holds.begin() + 3);
  EXPECT_TRUE(job_pauses(job_runs({}, holds, 6 * 24h), 6 * 24h).empty());
}

TEST(JobRuns, LastNightIsMissedByTheMorning) {
  EXPECT_EQ(pauses({1, 2, 3, 4}, 5 * 24h + 1h).size(), 0U);
  EXPECT_EQ(pauses({1, 2, 3, 4}, 5 * 24h + 6h).size(), 1U);
}

TEST(JobRuns, IrregularAndNewJobsHaveNoPauses) {
  EXPECT_TRUE(pauses({1, 2, 5, 12, 30}, 99 * 24h).empty());
  EXPECT_TRUE(pauses({1, 2}, 99 * 24h).empty());
  EXPECT_TRUE(pauses({}, 99 * 24h).empty());
}

TEST(JobRuns, ALongRunIsSlowEvenBeforeItEnds) {
  auto holds = on_days({1, 2, 3, 4});
  holds[3].outcome->duration = 21min;
  holds.push_back({.token = 5, .from = 5 * 24h, .how = "holding"});
  const auto runs = job_runs({.holders = {{.token = 5}}}, holds, 5 * 24h + 1h);
  EXPECT_EQ(runs[0].outcome, "running, slow");
  EXPECT_EQ(runs[1].outcome, "succeeded, slow");
  EXPECT_EQ(runs[2].outcome, "succeeded");
}

TEST(JobRuns, TheRecordOverridesAnOutdatedHistory) {
  const std::vector<HoldStatus> holds{{.token = 1, .from = 1h, .how = "holding"}};
  const auto runs =
      job_runs({.holders = {{.token = 1, .who = "u@db1 pid 7", .lapsed = true}}}, holds, 9h);
  ASSERT_EQ(runs.size(), 1U);
  EXPECT_EQ(runs[0].outcome, "crashed");
  EXPECT_EQ(runs[0].host, "db1");
  EXPECT_FALSE(runs[0].duration);
  EXPECT_EQ(job_runs({}, holds, 9h)[0].outcome, "no outcome");
}

TEST(JobRuns, FailedFrequentAndNamedJobsAreSelectedAmongThousands) {
  const LastJob success{.outcome = {.succeeded = true}};
  std::vector<LockStatus> locks(5000, {.name = "files/x", .last_token = 2, .last_run = success});
  locks.push_back({.name = "files", .last_token = 1, .last_run = success});
  locks.push_back({.name = "nightly", .last_token = 90, .last_run = success});
  locks.push_back({.name = "wrong", .last_token = 2, .last_run = LastJob{}});
  locks.insert(locks.end(), 100, {.name = "x-once", .last_token = 1, .last_run = LastJob{}});
  const JobSelection jobs = select_jobs(locks, DashboardFilter(""));
  ASSERT_EQ(jobs.shown.size(), kJobTimelinesMax);
  EXPECT_EQ(jobs.shown.front()->name, "wrong");
  EXPECT_EQ(jobs.shown.back()->name, "nightly");
  EXPECT_EQ(select_jobs(locks, DashboardFilter("files")).shown.back()->name, "files");
}

}  // namespace
}  // namespace dexlock::job_runs_test
