#include "cli/dashboard/dashboard_histories.hpp"

#include <gtest/gtest.h>

namespace dexlock::dashboard_histories_test {
namespace {

using namespace std::chrono_literals;

struct HistoryCache : ::testing::Test {
  // Returns the names of the histories that were read.
  std::string update(std::chrono::milliseconds latency) {
    std::string names;
    const auto read = [&](const std::string& name) -> Result<HistoryStatus> {
      names += name;
      now += latency;
      return HistoryStatus{};
    };
    histories.update({&a, &b, &a}, read, [&] { return now; });
    return names;
  }

  LockStatus a{.name = "a"};
  LockStatus b{.name = "b"};
  std::chrono::steady_clock::time_point now;
  DashboardHistories histories;
};

TEST_F(HistoryCache, ReadsAgainOnlyAfterAChangeOrAMinute) {
  EXPECT_EQ(update(1ms), "ab");
  EXPECT_EQ(update(1ms), "");
  ++b.last_token;
  EXPECT_EQ(update(1ms), "b");
  now += 1min;
  EXPECT_EQ(update(1ms), "ab");
}

TEST_F(HistoryCache, ABusyLockDoesNotStarveTheOthersOnASlowServer) {
  EXPECT_EQ(update(1s), "a");
  ++a.last_token;
  EXPECT_EQ(update(1s), "b");
  EXPECT_EQ(update(1s), "a");
}

}  // namespace
}  // namespace dexlock::dashboard_histories_test
