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

TEST(JobRuns, ScheduledAndRepeatedJobsComeBeforeOneOffLocksWithHigherTokens) {
  const LastJob success{.token = 9, .outcome = {.succeeded = true}};
  std::vector<LockStatus> locks(5000, {.name = "files/x", .last_token = 9, .last_run = success});
  locks.push_back({.name = "repeated", .last_token = 3, .last_run = success});
  locks.push_back({.name = "late", .last_token = 1});
  const JobFactsByName facts{{"repeated", {.has_run_repeatedly = true}},
                             {"late", {.schedule = StoredSchedule{"@daily", "UTC"}}}};
  const auto jobs = select_jobs(locks, DashboardFilter(""), JobStates(locks, facts, 9 * 24h));
  EXPECT_EQ(jobs.shown[0]->name, "late");
  EXPECT_EQ(jobs.shown[1]->name, "repeated");
}

}  // namespace
}  // namespace dexlock::job_runs_test
