// The promises about threads hold for a program whose blocking calls follow each other so quickly
// that they run the event loop themselves.
#include <gtest/gtest.h>
#include <poll.h>

#include <atomic>
#include <future>
#include <memory>
#include <optional>
#include <stop_token>
#include <thread>

#include "client/api/async_calls.hpp"
#include "dexlock/client.hpp"
#include "dexlock/lease.hpp"
#include "served_place.hpp"

namespace dexlock::quick_calls_test {
namespace {

using namespace std::chrono_literals;

constexpr auto kLimit = 60s;
const auto kDirectly = [](const std::function<void()>& call) { call(); };

struct QuickCallsTest : ::testing::Test {
  QuickCallsTest() {
    for (int call = 0; call < 3; ++call) {
      cycle();
    }
  }

  static void cycle() {
    const auto lease = Lease::acquire({.name = "quick"});
    ASSERT_TRUE(lease) << lease.error().text;
    EXPECT_TRUE((*lease)->release(kLimit));
  }

  std::optional<ServedPlace> place{std::in_place};
  Client client = Client::connect().value();
};

TEST_F(QuickCallsTest, RenewsALeaseWhileTheProgramMakesNoCall) {
  const auto lease = Lease::acquire({.name = "job", .timeout = 5s}).value();
  auto before = lease->elapsed();
  for (auto now = before; now >= before; now = lease->elapsed()) {
    before = now;
    ASSERT_TRUE(lease->holds());
    std::this_thread::sleep_for(1ms);
  }
}

TEST_F(QuickCallsTest, ReportsALossWhileTheProgramIsBlocked) {
  const auto lease = Lease::acquire({.name = "job", .timeout = 1s}).value();
  pollfd loss{.fd = lease->loss_fd(), .events = POLLIN};
  place.reset();
  EXPECT_EQ(::poll(&loss, 1, 60'000), 1);
}

TEST_F(QuickCallsTest, DoesNotRunTheCallbackOfAnotherThreadsRequest) {
  const auto caller = std::this_thread::get_id();
  std::atomic<int> rounds = 0;
  const std::jthread other([&] {
    for (; rounds < 20; ++rounds) {
      const auto shared = std::make_shared<std::promise<std::unique_ptr<Lease>>>();
      auto lease = shared->get_future();
      Lease::async_acquire({.name = "other"}, kDirectly, [caller, shared](auto result) {
        EXPECT_NE(std::this_thread::get_id(), caller);
        shared->set_value(std::move(result).value());
      });
      lease.get().reset();
      std::this_thread::sleep_for(5ms);
    }
  });
  while (rounds < 20) {
    cycle();
  }
}

TEST_F(QuickCallsTest, DoesNotRunTheCallbackOfAnUnfinishedWriteInRelease) {
  auto lease = Lease::acquire({.name = "job"}).value();
  const auto finished_on = std::make_shared<std::promise<std::thread::id>>();
  auto thread = finished_on->get_future();
  async_set_value(*lease, "text", kLimit, kDirectly, [finished_on](const Result<void>&) {
    finished_on->set_value(std::this_thread::get_id());
  });
  EXPECT_TRUE(lease->release(kLimit));
  EXPECT_NE(thread.get(), std::this_thread::get_id());
}

TEST_F(QuickCallsTest, CallsOnWaitOnTheBackgroundThread) {
  abandon_lease(Lease::acquire({.name = "job"}).value());
  cycle();
  std::stop_source stop;
  std::thread::id called_on;
  const auto on_wait = [&](const Waiting&) {
    called_on = std::this_thread::get_id();
    stop.request_stop();
  };
  EXPECT_FALSE(Lease::acquire({.name = "job", .on_wait = on_wait}, stop.get_token()));
  EXPECT_NE(called_on, std::thread::id());
  EXPECT_NE(called_on, std::this_thread::get_id());
}

}  // namespace
}  // namespace dexlock::quick_calls_test
