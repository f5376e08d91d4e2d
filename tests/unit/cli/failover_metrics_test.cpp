#include "cli/failover/failover_metrics.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <string>
#include <vector>

namespace dexlock::failover_metrics_test {
namespace {

std::string metrics_of(const std::vector<LockStatus>& locks) {
  return failover_metrics({.locks = {.locks = locks}, .packages = package_views(locks)});
}

std::string metrics_with_free_locks(int count) {
  std::vector<LockStatus> locks;
  locks.reserve(static_cast<std::size_t>(count) + 4);
  for (int number = 0; number < count; ++number) {
    locks.push_back({.name = "a/" + std::to_string(number), .last_token = 2});
  }
  locks.push_back({.name = "failover/web", .last_token = 1});
  locks.push_back({.name = "held", .last_token = 1, .holders = {HolderStatus{}}});
  locks.push_back({.name = "nightly", .last_token = 30});
  locks.push_back({.name = "queued", .last_token = 1, .waiters = {WaiterStatus{}}});
  return metrics_of(locks);
}

TEST(FailoverMetricsTest, ListEveryLockOfASmallInstallation) {
  const std::string text = metrics_with_free_locks(499);
  EXPECT_TRUE(text.contains("\ndexlock_lock_held{lock=\"a/498\"} 0\n"));
  EXPECT_TRUE(text.contains("\ndexlock_locks_omitted 0\n"));
}

TEST(FailoverMetricsTest, DoNotGrowWithFreeLocksAndKeepTheLocksInUse) {
  const std::string text = metrics_with_free_locks(2'000);
  EXPECT_EQ(std::ranges::count(text, '\n'), std::ranges::count(metrics_with_free_locks(499), '\n'));
  for (const char* line : {"lock_held{lock=\"held\"} 1", "lock_waiters{lock=\"queued\"} 1",
                           "lock_held{lock=\"nightly\"} 0", "lock_held{lock=\"failover/web\"} 0",
                           "locks_omitted 1501"}) {
    EXPECT_TRUE(text.contains(std::string("\ndexlock_") + line + '\n')) << line;
  }
}

TEST(FailoverMetricsTest, KeepRecurringJobsAndOldReservationsAmongManyLocks) {
  const auto metrics = [](int count) {
    const std::chrono::system_clock::time_point early(std::chrono::milliseconds(1500));
    std::vector<LockStatus> locks{
        {.name = "nightly", .last_token = 30, .last_run = LastJob{.last_success = early}},
        {.name = "staging", .reservations = {{.since = early}}}};
    for (int number = 0; number < count; ++number) {
      locks.push_back({.name = "a/" + std::to_string(number),
                       .last_token = 1,
                       .reservations = {{.since = early + std::chrono::hours(1)}},
                       .last_run = LastJob{}});
    }
    return metrics_of(locks);
  };
  const std::string text = metrics(3'000);
  EXPECT_EQ(std::ranges::count(text, '\n'), std::ranges::count(metrics(1'000), '\n'));
  for (const char* line :
       {"job_last_success_time_seconds{lock=\"nightly\"} 1.5", "jobs_omitted 2001",
        "lock_reserved_since_time_seconds{lock=\"staging\"} 1.5", "locks_reserved 3001"}) {
    EXPECT_TRUE(text.contains(std::string("\ndexlock_") + line + '\n')) << line;
  }
}

TEST(FailoverMetricsTest, ShowAPackageAsBlockedAndInactiveAfterADatabaseFailover) {
  const HolderStatus stand_in{.token = 900, .is_stand_in = true};
  const std::string text = metrics_of(
      {{.name = "failover/web", .holders = {stand_in}},
       {.name = "failover/web/host/a", .holders = {stand_in}, .value = "host1 state=running"}});
  for (const char* line : {R"(blocked{package="web"} 1)", R"(active{package="web",host="a"} 0)",
                           R"(state{package="web",host="a",state="running"} 0)"}) {
    EXPECT_TRUE(text.contains(std::string("\ndexlock_failover_") + line + '\n')) << line;
  }
}

}  // namespace
}  // namespace dexlock::failover_metrics_test
