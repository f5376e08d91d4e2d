// Bursts of acquisitions and releases that take the servers much longer than one attempt may last.
#include "overload_fixture.hpp"

namespace dexlock::sim::admission_test {
namespace {

class AdmissionTest : public OverloadTest {
 protected:
  void SetUp() override {
    servers = start_group(3, ServerType::ssh);
    traffic.per_request = 25ms;
    process = &slow_client();
  }

  void request_many(std::size_t count, std::chrono::milliseconds timeout) {
    while (burst.size() < count) {
      burst.push_back(
          &request(*process, {.name = "n" + std::to_string(burst.size()), .timeout = timeout}));
    }
  }
  [[nodiscard]] std::size_t held() const {
    return static_cast<std::size_t>(std::ranges::count_if(
        burst, [](const LeaseRequest* one) { return one->lease && one->lease->holds(); }));
  }

  Process* process = nullptr;
  std::vector<LeaseRequest*> burst;
};

TEST_F(AdmissionTest, ABurstNeedsNoRetriesAndCostsNoHeldLock) {
  const LeaseRequest& leader = await(request(*process, {.name = "leader", .timeout = 3s}));
  request_many(400, 10min);
  await(*burst.back());
  advance(1s);
  EXPECT_EQ(held(), 400U);
  EXPECT_GT(*burst.back()->took, 10s);

  std::size_t released = 0;
  for (LeaseRequest* one : burst) {
    one->lease->start_release(1min, [&](const Result<void>& done) { released += done ? 1U : 0U; });
  }
  EXPECT_TRUE(advance_until([&] { return released == 400; }, 1min));
  EXPECT_TRUE(leader.lease->holds());
  EXPECT_EQ(traffic.connections, 3U);
  const auto changes = std::ranges::count_if(
      traffic.requests, [](const Request& one) { return !std::holds_alternative<Heartbeat>(one); });
  EXPECT_LE(changes, 3 * 401);
}

TEST_F(AdmissionTest, AReleaseDoesNotWaitForTheAcquisitionsOfABurst) {
  const LeaseRequest& first = await(request(*process, {.name = "first"}));
  request_many(400, 10min);
  advance(1s);
  EXPECT_TRUE(first.lease->release(3s));
  EXPECT_LT(held(), 200U);
}

class ManyPollers : public OverloadTest {};

// These waiters cannot sleep, and their limit keeps them from waiting inside the process.
TEST_F(ManyPollers, DoNotKeepTheirOwnProcessFromReleasing) {
  servers = start_group(3, ServerType::ssh);
  for (Server* server : servers) {
    server->install_program();
  }
  traffic.per_request = 20ms;
  Process& process = slow_client();
  const LeaseRequest& holder = await(request(process, {.name = "job", .timeout = 2min}));
  for (int waiter = 0; waiter < 600; ++waiter) {
    request(process, {.name = "job"}, {.waiting_max = 1000});
  }
  advance(80s);
  const Result<void> released = holder.lease->release(15s);
  EXPECT_TRUE(released) << released.error().text;
}

// These servers cannot answer every poll.
class PollersOnBusyServers : public OverloadTest {
 protected:
  // Returns the holder of the last lock.
  const LeaseRequest& fill_queues(int locks, int waiters, Nanoseconds per_request) {
    servers = start_group(3, ServerType::ssh);
    for (Server* server : servers) {
      server->install_program();
    }
    Process& process = slow_client();
    const LeaseRequest* holder = nullptr;
    for (int lock = 0; lock < locks; ++lock) {
      const std::string name = "n" + std::to_string(lock);
      holder = &await(request(process, {.name = name, .timeout = 2min}));
      for (int waiter = 0; waiter < waiters; ++waiter) {
        request(process, {.name = name}, {.waiting_max = 1000});
      }
    }
    advance(5s);
    traffic.per_request = per_request;
    traffic.requests.clear();
    return *holder;
  }

  [[nodiscard]] std::ptrdiff_t count_posts(bool removals) const {
    return std::ranges::count_if(traffic.requests, [&](const Request& one) {
      const auto* post = std::get_if<Post>(&one);
      return post != nullptr && post->remove == removals;
    });
  }
};

TEST_F(PollersOnBusyServers, KeepTheirTickets) {
  fill_queues(3, 60, 4ms);
  advance(20s);
  EXPECT_GT(count_posts(false), 500);
  EXPECT_EQ(count_posts(true), 0);
}

// Some of these tickets expire, and the last reply of the hung server lists them forever.
TEST_F(PollersOnBusyServers, DoNotRepeatRemovalsForAHungServer) {
  const LeaseRequest& holder = fill_queues(5, 30, 6500us);
  servers[2]->set_hung(true);
  advance(25s);
  EXPECT_LT(count_posts(true), count_posts(false));
  EXPECT_TRUE(holder.lease->release(1500ms));
}

TEST_F(AdmissionTest, ARequestThatHasNotStartedCanTimeOutOrBeStopped) {
  request_many(200, 10min);
  LeaseRequest& limited = request(*process, {.name = "limited", .wait = 1s});
  LeaseRequest& stopped = request(*process, {.name = "stopped"});
  EXPECT_EQ(await(limited).error, Errc::no_quorum);
  EXPECT_THAT(limited.why, HasSubstr("earlier requests of this process"));
  stopped.stop.request_stop();
  EXPECT_THAT(*await(stopped).took, IsBetween(1s, 1100ms));
}

TEST_F(AdmissionTest, WaitersThatPollDoNotKeepANewRequestFromStarting) {
  traffic.per_request = 1ms;
  request_many(60, 10min);
  await(*burst.back());
  Process& waiters = slow_client();
  for (std::size_t number = 0; number < burst.size(); ++number) {
    request(waiters, {.name = "n" + std::to_string(number)});
  }
  advance(500ms);
  traffic.per_request = 25ms;
  advance(5s);
  EXPECT_TRUE(await(request(waiters, {.name = "free", .wait = 10s})).lease);
}

TEST_F(AdmissionTest, RefusesALockBeyondTheLimitOfTheProcess) {
  struct Placeholder final : Engine::User {
    void on_ready() override {}
  };
  const LeaseRequest& first = await(request(*process, {.name = "first"}));
  advance(1s);
  Engine& engine = process->lease_source().engine->engine();
  std::vector<Placeholder> others(kLeasesMax - 1);
  std::ranges::for_each(others, [&](Placeholder& other) { engine.enter(other); });
  const LeaseRequest& refused = await(request(*process, {.name = "second"}));
  EXPECT_EQ(refused.error, Errc::store_busy);
  EXPECT_THAT(refused.why, HasSubstr("250000 locks"));
  std::ranges::for_each(others, [&](Placeholder& other) { engine.leave(other); });
  EXPECT_TRUE(first.lease->holds());
  EXPECT_TRUE(await(request(*process, {.name = "second"})).lease);
}

}  // namespace
}  // namespace dexlock::sim::admission_test
