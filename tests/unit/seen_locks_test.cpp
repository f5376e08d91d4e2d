#include "client/lease/seen_locks.hpp"

#include <gtest/gtest.h>

namespace dexlock {
namespace {

SeenLock free_lock(std::uint64_t token) {
  return SeenLock{.group = "g", .token = {.group = "g", .token = {token}}};
}

SeenLock held_lock() {
  SeenLock seen = free_lock(3);
  seen.sights.push_back({GrantId{{3}, {"op"}}, "server", {}});
  return seen;
}

TEST(SeenLocks, WritesALockThatIsTakenAgainAndAgainOnlyNowAndThen) {
  SeenLocks locks;
  EXPECT_EQ(locks.note("a", free_lock(1)), SeenLocks::Due::all);
  EXPECT_EQ(locks.note("a", free_lock(2)), SeenLocks::Due::nothing);
  const auto seen = locks.find("a", HostMemory("/nowhere", "", {}, {}, {}, ""));
  ASSERT_TRUE(seen);
  EXPECT_EQ(seen->token.token, FencingToken{2});
  EXPECT_EQ(locks.note("b", free_lock(1)), SeenLocks::Due::all);
}

TEST(SeenLocks, WritesTheTokenEachSecondAndTheRestEachMinute) {
  SeenLocks locks;
  const auto due_at = [&](int ms) {
    return locks.note("a", free_lock(1),
                      SeenLocks::Clock::time_point(std::chrono::milliseconds(ms)));
  };
  EXPECT_EQ(due_at(0), SeenLocks::Due::all);
  EXPECT_EQ(due_at(1'000), SeenLocks::Due::token);
  EXPECT_EQ(due_at(1'999), SeenLocks::Due::nothing);
  EXPECT_EQ(due_at(60'000), SeenLocks::Due::all);
}

TEST(SeenLocks, WritesOfHoldersThatChangeAllTheTimeTenInASecond) {
  SeenLocks locks;
  SeenLock seen = held_lock();
  const SeenLocks::Clock::time_point began;
  EXPECT_EQ(locks.note("a", seen, began), SeenLocks::Due::all);
  ++seen.token.token.value;
  EXPECT_EQ(locks.note("a", seen, began + std::chrono::milliseconds(99)), SeenLocks::Due::token);
  EXPECT_EQ(locks.note("a", seen, began + std::chrono::milliseconds(100)), SeenLocks::Due::all);
}

TEST(SeenLocks, WritesWhatIsSeenOfHoldersAtOnce) {
  SeenLocks locks;
  EXPECT_EQ(locks.note("a", free_lock(1)), SeenLocks::Due::all);
  EXPECT_EQ(locks.note("a", held_lock()), SeenLocks::Due::all);
  EXPECT_EQ(locks.note("a", held_lock()), SeenLocks::Due::all);
}

}  // namespace
}  // namespace dexlock
