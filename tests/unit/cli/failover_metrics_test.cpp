#include "cli/failover/failover_metrics.hpp"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

namespace dexlock::failover_metrics_test {
namespace {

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
  return failover_metrics({}, locks);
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

}  // namespace
}  // namespace dexlock::failover_metrics_test
