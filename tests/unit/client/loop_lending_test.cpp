// Which thread runs a loop that is lent to blocking calls. Unless a test says otherwise, the limit
// is so long that no pause or loan ends by itself.
#include "client/runtime/loop_lending.hpp"

#include <gtest/gtest.h>
#include <pthread.h>
#include <signal.h>
#include <sys/socket.h>

#include <atomic>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <future>
#include <latch>
#include <thread>
#include <vector>

#include "net/line_socket.hpp"
#include "os/platform/unique_fd.hpp"

namespace dexlock::loop_lending_test {
namespace {

using namespace std::chrono_literals;
using Clock = LoopLending::Clock;
using Task = LoopLending::Task;

bool is_blocked(int signal) {
  sigset_t mask;
  ::pthread_sigmask(SIG_SETMASK, nullptr, &mask);
  return ::sigismember(&mask, signal) == 1;
}

struct LentLoop {
  explicit LentLoop(Clock::duration limit = 1h)
      : lending(loop, {.is_unshared = [this] { return unshared.load(); },
                       .next_timer = [this] { return timer.load(); },
                       .run_timers = [this] { run_timers(); },
                       .limit = limit}) {}
  ~LentLoop() {
    lending.post([this] { lending.stop(); });
    background.join();
  }

  void run_timers() {
    if (Clock::now() >= timer.load()) {
      timer = Clock::time_point::max();
      on_timer();
    }
  }

  // Makes a call that runs `work` on the loop, and returns the thread that ran it.
  std::thread::id call(const Task& work = [] {}) {
    std::thread::id ran_on;
    lending.wait([&](const Task& done) {
      lending.post([&, done] {
        work();
        ran_on = std::this_thread::get_id();
        done();
      });
    });
    return ran_on;
  }

  // Returns the thread that handles an event which, like a message, does not end a pause.
  std::thread::id thread_of_event() {
    const auto ran_on = std::make_shared<std::promise<std::thread::id>>();
    boost::asio::post(loop, [ran_on] { ran_on->set_value(std::this_thread::get_id()); });
    return ran_on->get_future().get();
  }

  Task on_timer = [] {};
  std::atomic<bool> unshared = true;
  std::atomic<Clock::time_point> timer = Clock::time_point::max();
  boost::asio::io_context loop{1};
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> guard{
      loop.get_executor()};
  LoopLending lending;
  std::thread background{[this] { lending.run(); }};
};

TEST(LoopLending, LendsTheLoopFromTheSecondCallOn) {
  LentLoop lent;
  EXPECT_EQ(lent.call(), lent.background.get_id());
  EXPECT_EQ(lent.call(), std::this_thread::get_id());
  EXPECT_EQ(lent.call(), std::this_thread::get_id());
}

TEST(LoopLending, DoesNotLendALoopThatHasOtherUsers) {
  LentLoop lent;
  lent.call();
  lent.unshared = false;
  EXPECT_EQ(lent.call(), lent.background.get_id());
  EXPECT_EQ(lent.thread_of_event(), lent.background.get_id());
}

TEST(LoopLending, BlocksSignalsOnlyDuringTheLoan) {
  LentLoop lent;
  lent.call();
  EXPECT_EQ(lent.call([] { EXPECT_TRUE(is_blocked(SIGUSR1)); }), std::this_thread::get_id());
  EXPECT_FALSE(is_blocked(SIGUSR1));
}

TEST(LoopLending, RunsWhatACallLeavesBehindBeforeItPauses) {
  LentLoop lent;
  for (int call = 0; call < 2; ++call) {
    bool ran = false;
    lent.call([&] { boost::asio::post(lent.loop, [&] { ran = true; }); });
    EXPECT_TRUE(ran) << call;
  }
}

TEST(LoopLending, LeavesTheTasksOfOtherThreadsToTheBackgroundThreadInOrder) {
  LentLoop lent;
  lent.call();
  std::latch borrowed(1);
  std::vector<std::pair<int, std::thread::id>> ran;
  Task finish;
  const std::jthread other([&] {
    borrowed.wait();
    for (const int number : {1, 2}) {
      lent.lending.post([&, number] { ran.emplace_back(number, std::this_thread::get_id()); });
    }
    lent.lending.post([&] { finish(); });
  });
  lent.lending.wait([&](const Task& done) {
    finish = done;
    borrowed.count_down();
  });
  const auto background = lent.background.get_id();
  EXPECT_EQ(ran, (decltype(ran){{1, background}, {2, background}}));
}

TEST(LoopLending, EndsAPauseForATimer) {
  LentLoop lent;
  lent.call();
  const auto ran_on = std::make_shared<std::promise<std::thread::id>>();
  lent.call([&] {
    lent.on_timer = [ran_on] { ran_on->set_value(std::this_thread::get_id()); };
    lent.timer = Clock::now() + 1ms;
  });
  EXPECT_EQ(ran_on->get_future().get(), lent.background.get_id());
}

TEST(LoopLending, RunsATimerThatExpiresDuringTheLoan) {
  LentLoop lent;
  lent.call();
  std::thread::id ran_on;
  lent.lending.wait([&](const Task& done) {
    lent.on_timer = [&, done] {
      ran_on = std::this_thread::get_id();
      done();
    };
    lent.timer = Clock::now() + 1ms;
  });
  EXPECT_EQ(ran_on, std::this_thread::get_id());
}

TEST(LoopLending, EndsAPauseWhenNoCallComes) {
  LentLoop lent(20ms);
  lent.call();
  lent.call();
  EXPECT_EQ(lent.thread_of_event(), lent.background.get_id());
}

// The call finishes only on the background thread, and keeps the loop busy until then.
TEST(LoopLending, ReturnsTheLoopWhenACallTakesLong) {
  LentLoop lent(20ms);
  lent.call();
  std::function<void(const Task&)> step = [&](const Task& done) {
    if (std::this_thread::get_id() == lent.background.get_id()) {
      done();
    } else {
      boost::asio::post(lent.loop, [&step, done] { step(done); });
    }
  };
  lent.lending.wait([&](const Task& done) { lent.lending.post([&step, done] { step(done); }); });
  EXPECT_FALSE(is_blocked(SIGUSR1));
}

TEST(LoopLending, RunsOneTaskAtATimeForManyCallers) {
  constexpr int kThreads = 4;
  constexpr int kCalls = 500;
  LentLoop lent(1ms);
  int count = 0;
  std::vector<std::jthread> callers;
  callers.reserve(kThreads);
  for (int thread = 0; thread < kThreads; ++thread) {
    callers.emplace_back([&] {
      for (int call = 0; call < kCalls; ++call) {
        lent.call([&] { ++count; });
      }
    });
  }
  callers.clear();
  EXPECT_EQ(count, kThreads * kCalls);
}

// The loop has one socket, and the test is its peer.
struct ConnectedLoop : LentLoop {
  explicit ConnectedLoop(Clock::duration limit = 1h) : LentLoop(limit) {
    std::array<int, 2> ends{};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
    peer = UniqueFd(ends[1]);
    call([&] {
      socket = LineSocket::adopt(
          loop, {loop, boost::asio::generic::stream_protocol(AF_UNIX, 0), ends[0]}, {},
          {.on_line = [this](std::string_view line) { receive(line); },
           .on_end = [this](const auto&) { receive("end"); }});
    });
  }
  ~ConnectedLoop() {
    call([this] { socket.reset(); });
  }

  void receive(std::string_view line) {
    received.emplace_back(line);
    std::exchange(on_received, [] {})();
  }
  // Makes a call that runs `work`, and finishes when a line arrives.
  void await_line(const Task& work) {
    lending.wait([&](const Task& done) {
      lending.post([&, done] {
        on_received = done;
        work();
      });
    });
  }
  void send(std::string_view bytes) const {
    EXPECT_EQ(::write(peer.get(), bytes.data(), bytes.size()), std::ssize(bytes));
  }
  [[nodiscard]] std::string read(std::size_t bytes) const {
    std::string text(bytes, '\0');
    EXPECT_EQ(::recv(peer.get(), text.data(), bytes, MSG_WAITALL), std::ssize(text));
    return text;
  }

  using Received = std::vector<std::string>;
  UniqueFd peer;
  std::unique_ptr<LineSocket> socket;
  Received received;
  Task on_received = [] {};
};

TEST(LoopLending, ReadsASocketAcrossCallsWithoutLosingBytes) {
  ConnectedLoop lent;
  const std::string large(5'000, 'x');
  lent.await_line([&] { lent.send("one\ntw"); });
  lent.await_line([&] { lent.send("o\nx"); });
  lent.await_line([&] { lent.send(large.substr(1) + '\n'); });
  lent.await_line([&] { lent.peer = UniqueFd(); });
  EXPECT_EQ(lent.received, (ConnectedLoop::Received{"one", "two", large, "end"}));
}

TEST(LoopLending, SendsWhatACallLeavesBehind) {
  ConnectedLoop lent;
  lent.call([&] { lent.socket->write_line("a"); });
  EXPECT_EQ(lent.read(2), "a\n");
  lent.call([&] {
    lent.socket->write_line("b");
    lent.lending.post([&] { lent.socket->write_line("c"); });
  });
  EXPECT_EQ(lent.read(4), "b\nc\n");
}

TEST(LoopLending, SendsTheFirstRequestBeforeItEntersTheLoop) {
  ConnectedLoop lent;
  lent.call([&] {
    EXPECT_TRUE(lent.lending.is_in_own_task());
    boost::asio::post(lent.loop, [&] {
      EXPECT_FALSE(lent.lending.is_in_own_task());
      EXPECT_EQ(lent.socket->unsent(), 0U);
    });
    lent.socket->write_line("a");
  });
  EXPECT_FALSE(lent.lending.is_in_own_task());
  EXPECT_EQ(lent.read(2), "a\n");
}

TEST(LoopLending, ReadsAReplyAlthoughTheBorrowerKeepsPostingTasks) {
  Task again;
  ConnectedLoop lent;
  again = [&] {
    if (lent.received.empty()) {
      lent.lending.post(again);
    }
  };
  lent.await_line([&] {
    lent.send("reply\n");
    again();
  });
  EXPECT_EQ(lent.received, (ConnectedLoop::Received{"reply"}));
}

TEST(LoopLending, PassesTheBorrowersTasksOnInOrderWhenTheLoanEndsEarly) {
  LentLoop lent;
  lent.call();
  std::vector<int> ran;
  lent.lending.wait([&](const Task& done) {
    lent.lending.post([&] { ran.push_back(1); });
    lent.lending.post([&] { ran.push_back(2); });
    std::jthread([&] { lent.lending.post(done); }).join();
  });
  EXPECT_EQ(ran, (std::vector{1, 2}));
}

TEST(LoopLending, FinishesALargeWrite) {
  ConnectedLoop lent;
  const std::string large(std::size_t{2} << 20U, 'x');
  std::latch reactor_has_run(1);
  const std::jthread server([&] {
    reactor_has_run.wait();  // A peer that is already reading could take everything in one write.
    lent.send(lent.read(large.size()) == large ? "ok\n" : "bad\n");
  });
  lent.await_line([&] {
    lent.socket->write(large);
    boost::asio::post(lent.loop, [&] { reactor_has_run.count_down(); });
  });
  EXPECT_EQ(lent.received, (ConnectedLoop::Received{"ok"}));
}

TEST(LoopLending, WakesACallForAnotherThread) {
  ConnectedLoop lent;
  const std::jthread other([&] {
    EXPECT_EQ(lent.read(2), "a\n");
    lent.lending.post([&] { lent.receive("task"); });
  });
  lent.await_line([&] { lent.socket->write_line("a"); });
  EXPECT_EQ(lent.received, (ConnectedLoop::Received{"task"}));
}

TEST(LoopLending, RunsATimerWhileACallGetsNoReply) {
  ConnectedLoop lent;
  lent.await_line([&] {
    lent.on_timer = [&] { lent.receive("timer"); };
    lent.timer = Clock::now() + 1ms;
  });
  EXPECT_EQ(lent.received, (ConnectedLoop::Received{"timer"}));
}

TEST(LoopLending, HandlesOtherEventsAlthoughCallsNeverStop) {
  std::atomic<bool> has_run = false;
  ConnectedLoop lent(20ms);
  lent.call([&] { boost::asio::post(lent.loop, [&] { has_run = true; }); });
  for (const auto deadline = Clock::now() + 30s; !has_run && Clock::now() < deadline;) {
    lent.call();
  }
  EXPECT_TRUE(has_run);
}

}  // namespace
}  // namespace dexlock::loop_lending_test
