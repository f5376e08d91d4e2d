#include "net/plugin_loop.hpp"

#include <gtest/gtest.h>

#include <boost/asio/io_context.hpp>
#include <chrono>
#include <memory>

#include "net/direct_io.hpp"

namespace dexlock::plugin_loop_test {
namespace {

constexpr std::chrono::seconds kLimit{10};

class PluginWatchTest : public testing::Test {
 protected:
  PluginWatchTest() {
    direct.expect_sockets(1);
    await_data();
  }

  void await_data() {
    watch->when_readable([this] {
      ++reads;
      if (consumes) {
        data.clear();
      }
      await_data();
    });
  }

  void read_directly() {
    ASSERT_TRUE(direct.begin(waker));
    data.wake();
    direct.read(kLimit);
    direct.end();
  }

  void expect_reactor_for(const std::function<void(std::function<void()>)>& start) {
    bool is_done = false;
    ASSERT_TRUE(direct.begin(waker));
    start([&is_done] { is_done = true; });
    EXPECT_TRUE(direct.is_interrupted());
    direct.end();
    ASSERT_FALSE(direct.begin(waker));
    while (!is_done) {
      ASSERT_EQ(context.run_one_for(kLimit), 1U);
    }
    read_directly();
  }

  boost::asio::io_context context;
  DirectIo& direct = DirectIo::of(context);
  Waker waker;
  Waker data;
  std::shared_ptr<PluginLoop> loop = make_plugin_loop(context);
  std::unique_ptr<PluginWatch> watch = loop->watch(data.fd());
  int reads = 0;
  bool consumes = true;
};

TEST_F(PluginWatchTest, TheReactorContinuesAfterDirectReads) {
  read_directly();
  read_directly();
  EXPECT_EQ(reads, 2);
  data.wake();
  context.run_one_for(kLimit);
  EXPECT_EQ(reads, 3);
}

TEST_F(PluginWatchTest, TheReactorFindsDataThatADirectReadHasLeft) {
  context.poll();
  consumes = false;
  read_directly();
  context.run_one_for(kLimit);
  EXPECT_EQ(reads, 2);
}

TEST_F(PluginWatchTest, TimersAndTasksNeedTheReactorUntilTheyHaveRun) {
  PluginLoop::Timer timer;
  expect_reactor_for([&](const auto& done) { timer = loop->after({}, done); });
  expect_reactor_for([&](const auto& done) { loop->soon(done); });
}

TEST_F(PluginWatchTest, ADirectHandlerMayDestroyItsWatch) {
  watch.reset();
  watch = loop->watch(data.fd());
  watch->when_readable([this] { watch.reset(); });
  read_directly();
  EXPECT_EQ(watch, nullptr);
  EXPECT_FALSE(direct.begin(waker));
  context.poll();
}

}  // namespace
}  // namespace dexlock::plugin_loop_test
