// Leases while the disk with the state directory hangs, so that every write of a token blocks.
#include <gtest/gtest.h>
#include <sys/uio.h>
#include <unistd.h>

#include <atomic>
#include <future>
#include <string_view>
#include <thread>

#include "dexlock/lease.hpp"
#include "store_place.hpp"

namespace {

std::atomic<bool> hangs = false;
std::atomic<int> stuck = 0;

}  // namespace

// In place of the C library's, for this whole program.
extern "C" ssize_t pwrite(int fd, const void* bytes, std::size_t size, off_t offset) {
  if (size == 128 && std::string_view(static_cast<const char*>(bytes), size).contains(" known ")) {
    ++stuck;
    hangs.wait(true);
    --stuck;
  }
  const iovec part{const_cast<void*>(bytes), size};
  return ::pwritev(fd, &part, 1, offset);
}

namespace dexlock::hung_disk_test {
namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

constexpr std::chrono::seconds kPatience{60};

struct HungDiskTest : ::testing::Test {
  HungDiskTest() { hangs = true; }
  ~HungDiskTest() override { go_on(); }

  static void go_on() {
    hangs = false;
    hangs.notify_all();
  }
  static bool is_stuck() {
    const auto until = Clock::now() + kPatience;
    while (stuck == 0 && Clock::now() < until) {
      std::this_thread::yield();
    }
    return stuck > 0;
  }

  StorePlace place;
};

TEST_F(HungDiskTest, LeasesAreRenewedAndTheirLossIsTold) {
  std::promise<std::string> told;
  const auto lease = Lease::try_acquire(
      {.name = "a", .timeout = 8s, .on_lost = [&](const auto& why) { told.set_value(why); }});
  ASSERT_TRUE(lease) << lease.error().text;
  ASSERT_TRUE(is_stuck());
  for (const auto until = Clock::now() + 10s; Clock::now() < until;
       std::this_thread::sleep_for(1ms)) {
    ASSERT_TRUE((*lease)->holds());
  }
  place.lose_store();
  EXPECT_EQ(told.get_future().wait_for(kPatience), std::future_status::ready);
}

TEST_F(HungDiskTest, WhoWaitsIsToldInTimeThatItIsNotToBeHad) {
  const auto lease = Lease::try_acquire({.name = "a"});
  ASSERT_TRUE(lease) << lease.error().text;
  const auto began = Clock::now();
  const auto refused = Lease::acquire({.name = "a", .wait = 300ms});
  EXPECT_FALSE(refused);
  EXPECT_LT(Clock::now() - began, kPatience);
  EXPECT_TRUE((*lease)->release(kPatience));
}

TEST_F(HungDiskTest, SeveralLocksAreAcquiredWhileAWriteHangs) {
  const auto first = Lease::try_acquire({.name = "a"});
  ASSERT_TRUE(is_stuck());
  EXPECT_TRUE(Lease::acquire_all({.name = "b"}, {"c", "d"}));
  EXPECT_TRUE(Lease::acquire_any({}, {"a", "e"}));
}

TEST_F(HungDiskTest, AProgramEndsAllTheSame) {
  ASSERT_TRUE(Lease::try_acquire({.name = "a"}));
  ASSERT_TRUE(is_stuck());
  EXPECT_TRUE(Lease::wait_for_background(kPatience));
}

}  // namespace
}  // namespace dexlock::hung_disk_test
