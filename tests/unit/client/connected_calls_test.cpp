// Which connections the calls of the library use. Proxies in front of three servers count them.
#include <gtest/gtest.h>

#include <deque>
#include <fstream>
#include <future>
#include <latch>
#include <thread>

#include "client/api/async_calls.hpp"
#include "client/config/client_context.hpp"
#include "client/engine/engine.hpp"
#include "client/runtime/system_runtime.hpp"
#include "dexlock/client.hpp"
#include "dexlock/job.hpp"
#include "dexlock/lease.hpp"
#include "dexlock/one_shot.hpp"
#include "dexlock/outcome.hpp"
#include "dexlock/value.hpp"
#include "served_place.hpp"
#include "slow_line.hpp"

namespace dexlock::connected_calls_test {
namespace {

using namespace std::chrono_literals;

constexpr auto kPatience = 60s;
const auto kAtOnce = [](const std::function<void()>& call) { call(); };

// Returns the value of the lock `job`, or the text of the error.
std::string value_of_job() {
  const auto value = read_value("job", kPatience);
  return value ? value->value_or(StoredValue{.text = "none"}).text : value.error().text;
}

struct ConnectedCallsTest : ::testing::Test {
  ConnectedCallsTest() {
    open_lines();
    std::ofstream list(std::string(std::getenv("DEXLOCK_CONF")) + "/lock_servers");
    for (const int number : {1, 2, 3}) {
      list << "unix:" << place.socket(number) << "2\n";
    }
  }

  void open_lines() {
    for (const int number : {1, 2, 3}) {
      lines.emplace_back(place.socket(number) + "2", place.socket(number), 0ms);
    }
  }

  [[nodiscard]] int connections() const {
    return lines[0].connections() + lines[1].connections() + lines[2].connections();
  }

  // Forming the group takes all servers, so all are connected afterwards.
  static std::unique_ptr<Lease> hold_with_value() {
    auto lease = Lease::acquire({.name = "job", .timeout = 1h}).value();
    EXPECT_TRUE(lease->set_value("stored", kPatience));
    return lease;
  }

  ServedPlace place;
  std::deque<SlowLine> lines;
};

TEST_F(ConnectedCallsTest, AHundredReadsOpenNoConnection) {
  const auto client = Client::connect().value();
  hold_with_value().reset();
  const int before = connections();
  for (int call = 0; call < 100; ++call) {
    ASSERT_EQ(value_of_job(), "stored");
  }
  EXPECT_EQ(connections(), before);
}

TEST_F(ConnectedCallsTest, ABlockingReadWorksInACallback) {
  const auto lease = hold_with_value();
  std::promise<std::string> value;
  Lease::async_acquire({.name = "other"}, kAtOnce,
                       [&](const auto&) { value.set_value(value_of_job()); });
  EXPECT_EQ(value.get_future().get(), "stored");
  EXPECT_TRUE(lease->set_value("the shared loop still runs", kPatience));
}

TEST_F(ConnectedCallsTest, AReadCompletesWhileACallbackWaitsForTheReader) {
  const auto lease = hold_with_value();
  std::latch in_callback(1), has_read(1), callback_ended(1);
  Lease::async_acquire({.name = "other"}, kAtOnce, [&](const auto&) {
    in_callback.count_down();
    has_read.wait();
    callback_ended.count_down();
  });
  in_callback.wait();
  EXPECT_EQ(value_of_job(), "stored");
  has_read.count_down();
  callback_ended.wait();
}

TEST_F(ConnectedCallsTest, TheFirstReadAfterAnOutageOfAllServersSucceeds) {
  const auto lease = hold_with_value();
  lines.clear();
  // Each of these calls waits for another failed attempt to connect, so the backoff grows.
  for (int call = 0; call < 3; ++call) {
    const auto value = read_value("job", kPatience);
    ASSERT_FALSE(value);
    EXPECT_EQ(value.error().code, Errc::no_quorum) << value.error().text;
  }
  open_lines();
  EXPECT_EQ(value_of_job(), "stored");
}

TEST_F(ConnectedCallsTest, ConcurrentValuesOfOneLeaseAreStoredInOrder) {
  constexpr int kValues = 20;
  const auto lease = hold_with_value();
  std::vector<int> started, completed;
  std::latch all(kValues);
  for (int number = 0; number < kValues; ++number) {
    started.push_back(number);
    async_set_value(*lease, std::to_string(number), kPatience, kAtOnce,
                    [&, number](const Result<void>& stored) {
                      EXPECT_TRUE(stored) << stored.error().text;
                      completed.push_back(number);
                      all.count_down();
                    });
  }
  all.wait();
  EXPECT_EQ(completed, started);
  EXPECT_EQ(value_of_job(), std::to_string(kValues - 1));
}

TEST_F(ConnectedCallsTest, SeveralThreadsCanStoreValuesOfOneLease) {
  const auto lease = hold_with_value();
  {
    std::vector<std::jthread> threads;
    for (int thread = 0; thread < 4; ++thread) {
      threads.emplace_back([&] {
        for (const char* text : {"first", "second", "last"}) {
          EXPECT_TRUE(lease->set_value(text, kPatience));
        }
      });
    }
  }
  EXPECT_EQ(value_of_job(), "last");
}

TEST_F(ConnectedCallsTest, ReadOnlyCallsFormNoGroup) {
  static_cast<void>(read_value("job", kPatience));
  static_cast<void>(last_job("job", kPatience));
  static_cast<void>(list_jobs("job", {}, kPatience));
  static_cast<void>(show_lock({.name = "job"}));
  EXPECT_GE(connections(), 4 * 2);
  EXPECT_EQ(ClientContext::load().value().memory.group(), std::nullopt);
  SystemRuntime runtime;
  Engine engine(runtime, ClientContext::load().value(), {.forms_group = false});
  engine.open();
  runtime.run_until([&] { return engine.cluster().discovery().settled(); });
  EXPECT_FALSE(engine.cluster().group());
}

TEST_F(ConnectedCallsTest, AbandoningASetLeavesAllItsLocksHeld) {
  const auto client = Client::connect().value();
  abandon_lease(Lease::acquire_all({.name = "a", .timeout = 1h}, {"b", "c"}).value());
  for (const char* name : {"a", "b", "c"}) {
    const auto lease = Lease::try_acquire({.name = name});
    ASSERT_FALSE(lease) << name;
    EXPECT_EQ(lease.error().code, Errc::held_by_other);
  }
}

}  // namespace
}  // namespace dexlock::connected_calls_test
