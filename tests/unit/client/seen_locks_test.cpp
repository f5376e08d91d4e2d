#include "client/host/seen_locks.hpp"

#include <gtest/gtest.h>

#include <thread>

#include "client/ops/lock_request.hpp"
#include "dexlock/lease.hpp"
#include "store_place.hpp"

namespace dexlock::seen_locks_test {
namespace {

const std::filesystem::path kNowhere = "/nowhere";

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
  EXPECT_EQ(locks.note("a", free_lock(1), {}), SeenLocks::Due::all);
  EXPECT_EQ(locks.note("a", free_lock(2), {}), SeenLocks::Due::nothing);
  const auto seen = locks.find("a", HostMemory(kNowhere, ""), {});
  ASSERT_TRUE(seen);
  EXPECT_EQ(seen->token.token, FencingToken{2});
  EXPECT_EQ(locks.note("b", free_lock(1), {}), SeenLocks::Due::all);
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

TEST(SeenLocks, AProgramWithANameForEachOrderLeavesFilesOfTheFirstOnesAndOfThoseThatComeBack) {
  const StorePlace place;
  const std::size_t orders = kFirstUsesMax + 10;
  for (std::size_t order = 1; order <= orders; ++order) {
    ASSERT_TRUE(Lease::try_acquire({.name = std::to_string(order)}));
  }
  const auto again = Lease::try_acquire({.name = std::to_string(orders)});
  const auto seen = std::filesystem::path(std::getenv("DEXLOCK_STATE")) / "state/seen";
  const auto until = SeenLocks::Clock::now() + std::chrono::minutes(1);
  while (!exists(seen / std::to_string(orders))) {  // the last that is written
    ASSERT_LT(SeenLocks::Clock::now(), until);
    std::this_thread::yield();
  }
  EXPECT_TRUE(exists(seen / std::to_string(kFirstUsesMax)));
  EXPECT_FALSE(exists(seen / std::to_string(kFirstUsesMax + 1)));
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

TEST(SeenLocks, ReadsOfHoldersThatChangeAllTheTimeTenInASecond) {
  SeenLocks locks;
  const SeenLocks::Clock::time_point began;
  const auto found_at = [&](int ms) {
    return locks.find("a", HostMemory(kNowhere, ""), began + std::chrono::milliseconds(ms));
  };
  SeenLock seen = held_lock();
  EXPECT_EQ(locks.note("a", seen, began), SeenLocks::Due::all);
  EXPECT_FALSE(found_at(1)) << "others may know more of a holder that stays";
  ++seen.token.token.value;
  EXPECT_EQ(locks.note("a", seen, began), SeenLocks::Due::token);
  EXPECT_EQ(found_at(99).value_or(SeenLock()).token.token, FencingToken{4});
  EXPECT_FALSE(found_at(100));
}

TEST(SeenLocks, WritesWhatIsSeenOfHoldersAtOnce) {
  SeenLocks locks;
  EXPECT_EQ(locks.note("a", free_lock(1), {}), SeenLocks::Due::all);
  EXPECT_EQ(locks.note("a", held_lock(), {}), SeenLocks::Due::all);
  EXPECT_EQ(locks.note("a", held_lock(), {}), SeenLocks::Due::all);
}

}  // namespace
}  // namespace dexlock::seen_locks_test
