#include "net/call_pool.hpp"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

namespace dexlock::call_pool_test {
namespace {

using std::chrono::milliseconds;

// A loop in virtual time that has only timers.
class TimerLoop final : public PluginLoop {
 public:
  Timer after(milliseconds delay, std::function<void()> what) override {
    const auto timer = std::make_shared<std::function<void()>>(std::move(what));
    timers_.emplace(now_ + delay, timer);
    return timer;
  }
  void advance(milliseconds time) {
    const milliseconds until = now_ + time;
    while (!timers_.empty() && timers_.begin()->first <= until) {
      const auto due = timers_.extract(timers_.begin());
      now_ = due.key();
      if (const auto what = due.mapped().lock()) {
        (*what)();
      }
    }
    now_ = until;
  }

  std::unique_ptr<PluginWire> connect(const std::string&, const std::string&,
                                      PluginWire::Handlers) override {
    return nullptr;
  }
  void soon(std::function<void()>) override { ADD_FAILURE(); }
  std::unique_ptr<PluginWatch> watch(int) override { return nullptr; }
  void in_background(std::function<std::function<void()>()>) override { ADD_FAILURE(); }

 private:
  milliseconds now_{};
  std::multimap<milliseconds, std::weak_ptr<std::function<void()>>> timers_;
};

struct FakeConnection {
  using Request = int;
  using Response = int;
  void send(int, std::function<void(int)> handler) { respond = std::move(handler); }

  ConnectionEvents events;
  std::function<void(int)> respond;
};

class CallPoolTest : public testing::Test {
 protected:
  void call() {
    pool_.call(0, [this](const Result<int>& result) { results_.push_back(result.value_or(-1)); });
  }

  TimerLoop loop_;
  std::vector<std::shared_ptr<FakeConnection>> connections_;
  std::vector<int> results_;
  CallPool<FakeConnection> pool_{
      loop_, {.connections = 2, .backlog = 0}, [this](ConnectionEvents events) {
        return connections_.emplace_back(
            std::make_shared<FakeConnection>(std::move(events), nullptr));
      }};
};

TEST_F(CallPoolTest, WaitsForASlowConnectionAndASlowReply) {
  call();
  loop_.advance(std::chrono::hours(1));
  connections_.at(0)->events.on_ready();
  loop_.advance(std::chrono::hours(1));
  connections_[0]->respond(7);
  EXPECT_EQ(results_, std::vector{7});
  EXPECT_EQ(connections_.size(), 1U);
}

TEST_F(CallPoolTest, ACallSurvivesTheRenewalOfTheConnectionThatItWaitsFor) {
  call();
  pool_.renew_connections();
  loop_.advance({});
  connections_.at(1)->events.on_ready();
  connections_[1]->respond(7);
  EXPECT_EQ(results_, std::vector{7});
}

}  // namespace
}  // namespace dexlock::call_pool_test
