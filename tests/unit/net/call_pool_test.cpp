#include "net/call_pool.hpp"

#include <gtest/gtest.h>

#include <map>
#include <string>
#include <utility>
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
  [[nodiscard]] bool is_listening() const { return listens; }

  ConnectionEvents events;
  std::function<void(int)> respond;
  bool listens = false;
};

class CallPoolTest : public testing::Test {
 protected:
  void call() {
    pool_.call(0, [this](const Result<int>& result) { results_.push_back(result.value_or(-1)); });
  }

  void serve_two_calls() {
    call();
    call();
    connections_.at(0)->events.on_ready();
    connections_.at(1)->events.on_ready();
    std::exchange(connections_[0]->respond, nullptr)(0);
    std::exchange(connections_[1]->respond, nullptr)(1);
  }
  [[nodiscard]] bool is_open(std::size_t index) const {
    return connections_[index].use_count() > 1;
  }

  bool may_grow_ = true;
  TimerLoop loop_;
  std::vector<std::shared_ptr<FakeConnection>> connections_;
  std::vector<int> results_;
  CallPool<FakeConnection> pool_{
      loop_,
      {.connections = 2, .backlog = 0, .may_grow = [this] { return may_grow_; }},
      [this](ConnectionEvents events) {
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

TEST_F(CallPoolTest, AnIdlePoolKeepsOneConnection) {
  serve_two_calls();
  loop_.advance(2 * kSpareConnectionPeriod);
  EXPECT_FALSE(is_open(1));
  loop_.advance(std::chrono::hours(1));
  EXPECT_TRUE(is_open(0));
}

TEST_F(CallPoolTest, KeepsTheConnectionsThatItNeeds) {
  serve_two_calls();
  for (const auto pause :
       {kSpareConnectionPeriod, kSpareConnectionPeriod, 9 * kSpareConnectionPeriod}) {
    call();
    call();
    loop_.advance(pause);
    connections_[0]->respond(0);
    connections_[1]->respond(1);
    loop_.advance(kSpareConnectionPeriod / 2);
  }
  EXPECT_TRUE(is_open(0) && is_open(1));
}

TEST_F(CallPoolTest, OccasionalCallsShareTheListeningConnection) {
  serve_two_calls();
  connections_[1]->listens = true;
  for (int second = 0; second < 30; ++second) {
    call();
    const auto& used = connections_[connections_[0]->respond ? 0 : 1];
    std::exchange(used->respond, nullptr)(0);
    loop_.advance(std::chrono::seconds(1));
  }
  EXPECT_FALSE(is_open(0));
  EXPECT_TRUE(is_open(1));
}

TEST_F(CallPoolTest, KeepsAWorkingConnectionWhileTheFirstOneIsStuck) {
  serve_two_calls();
  call();
  pool_.close_spare_connections();
  loop_.advance(milliseconds(1));
  EXPECT_TRUE(is_open(1));
  std::exchange(connections_[0]->respond, nullptr)(0);
  pool_.close_spare_connections();
  loop_.advance(milliseconds(1));
  EXPECT_FALSE(is_open(1));
}

TEST_F(CallPoolTest, APoolThatMayNotGrowStillReplacesItsConnection) {
  may_grow_ = false;
  call();
  call();
  connections_.at(0)->events.on_ready();
  EXPECT_EQ(connections_.size(), 1U);
  connections_[0]->events.on_end({Errc::no_quorum, "reset"});
  connections_.at(1)->events.on_ready();
  connections_[1]->respond(7);
  EXPECT_EQ(results_, (std::vector{-1, 7}));
}

}  // namespace
}  // namespace dexlock::call_pool_test
