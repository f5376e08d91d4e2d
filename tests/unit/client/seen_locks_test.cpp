#include "client/host/seen_locks.hpp"

#include <gtest/gtest.h>

#include <thread>

#include "client/config/client_context.hpp"
#include "dexlock/lease.hpp"
#include "scratch_directory.hpp"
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

bool is_eventually(const std::function<bool()>& condition) {
  const auto until = SeenLocks::Clock::now() + std::chrono::minutes(1);
  while (!condition() && SeenLocks::Clock::now() < until) {
    std::this_thread::yield();
  }
  return condition();
}

SeenLocks::Clock::time_point at(int ms) {
  return SeenLocks::Clock::time_point(std::chrono::milliseconds(ms));
}

TEST(SeenLocks, WritesTheTokenOfALockInConstantUseTenTimesPerSecond) {
  SeenLocks locks;
  EXPECT_EQ(locks.note("a", free_lock(1), at(0)), SeenLocks::Due::all);
  EXPECT_EQ(locks.note("a", free_lock(2), at(99)), SeenLocks::Due::nothing);
  EXPECT_EQ(locks.note("b", free_lock(1), at(99)), SeenLocks::Due::all);
  EXPECT_EQ(locks.recall("a", at(99)).value().token.token, FencingToken{2});
  EXPECT_FALSE(locks.recall("a", at(100)));
  EXPECT_EQ(locks.note("a", free_lock(3), at(100)), SeenLocks::Due::token);
}

TEST(SeenLocks, FindsTheHigherOfItsOwnTokenAndTheSavedOne) {
  const ScratchDirectory scratch;
  const HostMemory memory(scratch.path(), "");
  SeenLocks locks;
  const auto found = [&] { return locks.find("a", memory, at(1'000)).value().token.token.value; };
  static_cast<void>(locks.note("a", free_lock(5), at(0)));
  EXPECT_EQ(found(), 5U) << "the disk is full, or the directory was removed";
  memory.remember_token("a", free_lock(4).token);
  EXPECT_EQ(found(), 5U);
  memory.remember_token("a", free_lock(6).token);
  EXPECT_EQ(found(), 6U);
  memory.forget_former();
  memory.remember_token("a", {.group = "new", .token = {1}});
  EXPECT_EQ(found(), 1U);
}

TEST(SeenLocks, ALockHasAFileOnlyUntilItIsSeenFree) {
  const StorePlace place;
  const ClientContext context = ClientContext::load().value();
  const auto file = context.paths.state_dir / "seen/job";
  auto lease = Lease::try_acquire({.name = "job"}).value();
  EXPECT_FALSE(exists(file));
  EXPECT_FALSE(Lease::try_acquire({.name = "job"}));
  lease.reset();
  ASSERT_TRUE(Lease::wait_for_background(std::chrono::minutes(1)));
  EXPECT_TRUE(is_eventually([&] { return exists(file); }));

  ASSERT_TRUE(Lease::try_acquire({.name = "job"}));
  EXPECT_TRUE(is_eventually([&] { return !exists(file); }));
  EXPECT_EQ(context.memory.seen("job").value().token.token, FencingToken{2});
  EXPECT_GT(context.memory.seen("job").value().round, 0U);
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
