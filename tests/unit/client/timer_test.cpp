#include "client/engine/timer.hpp"

#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "client/runtime/system_runtime.hpp"

namespace dexlock::timer_test {
namespace {

using namespace std::chrono_literals;

TEST(Timer, ExpiresAtItsLatestSettingAndNeverAfterItWasCancelledOrDestroyed) {
  SystemRuntime runtime;
  std::string called;
  std::optional<Timer> ended(std::in_place, runtime, [&] { called += "ended "; });
  std::optional<Timer> hastened(std::in_place, runtime, [&] {
    ended.reset();
    hastened.reset();
    called += "hastened ";
  });
  Timer cancelled(runtime, [&] { called += "cancelled "; });
  Timer postponed(runtime, [&] {
    cancelled.cancel();
    called += "postponed ";
  });
  Timer last(runtime, [&] { called += "last"; });
  const auto began = runtime.steady_now();
  hastened->set(began + 1h);
  postponed.set(began);
  hastened->set(began + 2ms);
  ended->set(began + 2ms);
  postponed.set(began + 20ms);
  cancelled.set(began + 21ms);
  last.set(began + 22ms);
  runtime.run_until([&] { return called.ends_with("last"); });
  EXPECT_EQ(called, "hastened postponed last");
  EXPECT_GE(runtime.steady_now() - began, 22ms);
  EXPECT_EQ(last.expiry(), SteadyTime::max());
}

TEST(Timer, ThatKeepsExpiringDoesNotStarvePostedTasks) {
  SystemRuntime runtime;
  bool has_run = false;
  int expiries = 0;
  std::optional<Timer> timer;
  timer.emplace(runtime, [&] {
    runtime.post([&] { has_run = true; });
    if (++expiries < 1000) {
      timer->set(SteadyTime());
    }
  });
  timer->set(SteadyTime());
  runtime.run_until([&] { return has_run; });
  EXPECT_LT(expiries, 3);
}

}  // namespace
}  // namespace dexlock::timer_test
