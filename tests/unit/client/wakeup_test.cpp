#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "client/engine/timer.hpp"

namespace dexlock {
namespace {

using namespace std::chrono_literals;

TEST(Wakeup, CallsAtTheLatestMomentsInTheirOrderAndThenLetsTheLoopEnd) {
  boost::asio::io_context loop(1);
  std::string called;
  std::optional<Wakeup> ended(std::in_place, loop, [&] { called += "ended "; });
  std::optional<Wakeup> hastened(std::in_place, loop, [&] {
    ended.reset();
    hastened.reset();
    called += "hastened ";
  });
  Wakeup distant(loop, [&] { called += "distant "; });
  Wakeup put_off(loop, [&] {
    distant.cancel();
    called += "put off";
  });
  const auto began = Wakeup::Clock::now();
  distant.set(began + 1h);
  hastened->set(began + 1h);
  put_off.set(began);
  hastened->set(began + 2ms);
  ended->set(began + 2ms);
  put_off.set(began + 20ms);
  loop.run_for(60s);
  EXPECT_EQ(called, "hastened put off");
  EXPECT_GE(Wakeup::Clock::now() - began, 20ms);
  EXPECT_TRUE(loop.stopped());
}

}  // namespace
}  // namespace dexlock
