// Long queues: their order, their cost, and what restarts, pauses and older servers do to them.
#include "engine_fixture.hpp"
#include "sim/users/reconfigurer.hpp"

namespace dexlock::sim::queue_test {
namespace {

class LongQueue : public EngineTest {
 protected:
  // Each waiter arrives after the previous one has its place.
  void add_waiters(std::size_t count, Process* shared = nullptr, const JobOptions& job = {}) {
    for (std::size_t added = 0; added < count; ++added) {
      waiters.push_back(&request(shared != nullptr ? *shared : new_client(), options, job));
      advance(shared != nullptr ? 0ms : 20ms);
    }
    advance(1s);
  }

  // Releases the lock, and then lets every waiter release it as soon as it is granted. Returns the
  // longest time between two grants.
  Nanoseconds serve_all(const std::function<void(std::size_t served)>& between = {}) {
    Nanoseconds longest{};
    LeaseRequest* current = &holder;
    for (std::size_t served = 0; served < waiters.size(); ++served) {
      const Nanoseconds began = sim.now();
      current->lease->start_release(5s, [](const Result<void>&) {});
      current = waiters[served];
      if (!advance_until([&] { return current->took.has_value(); }, 1min) || !current->lease) {
        ADD_FAILURE() << "waiter " << served << " was not served in its turn: " << current->why;
        break;
      }
      longest = std::max(longest, sim.now() - began);
      if (between) {
        between(served);
      }
    }
    return longest;
  }

  [[nodiscard]] std::uint64_t messages() const {
    return sim.counts.of(Seen::requests) + sim.counts.of(Seen::replies);
  }

  void restart(Server& server) {
    server.stop();
    advance(20ms);
    server.start();
  }

  LeaseOptions options{.name = "job"};
  LeaseRequest& holder = hold(options);
  std::vector<LeaseRequest*> waiters;
};

TEST_F(LongQueue, ManyProcessesAreServedInOrder) {
  add_waiters(100);
  EXPECT_THAT(serve_all(), IsBetween(0ms, 50ms));
}

TEST_F(LongQueue, ABurstOfOneProcessIsServedInOrderAtAConstantCost) {
  const std::uint64_t before = messages();
  add_waiters(400, &new_client());
  EXPECT_EQ(servers[0]->queues().size(), 400U);
  EXPECT_THAT(serve_all(), IsBetween(0ms, 50ms));
  EXPECT_LT(messages() - before, 400U * 90);
}

TEST_F(LongQueue, ALaterProcessDoesNotOvertakeTheBurstOfAnother) {
  add_waiters(100, &new_client());
  add_waiters(2);
  EXPECT_THAT(serve_all(), IsBetween(0ms, 50ms));
}

TEST_F(LongQueue, WaitersKeepTheirPlacesForALongTime) {
  add_waiters(300, &new_client());
  add_waiters(2);
  advance(100s);
  EXPECT_EQ(servers[0]->queues().size(), 302U);
  EXPECT_THAT(serve_all(), IsBetween(0ms, 50ms));
}

TEST_F(LongQueue, ARollingRestartKeepsTheOrderAndCausesNoStall) {
  add_waiters(40);
  const Nanoseconds longest = serve_all([&](std::size_t served) {
    if (served % 5 == 0) {
      restart(*servers[served / 5 % 3]);
    }
    advance(100ms);
  });
  EXPECT_THAT(longest, IsBetween(0ms, 450ms));
}

TEST_F(LongQueue, AServerThatWasDownForLongIsUsedAgainWhenTheNextOneStops) {
  LeaseRequest& brief = hold({.name = "other", .timeout = 3s});
  add_waiters(12);
  servers[0]->stop();
  advance(14s);
  servers[0]->start();
  advance(500ms);
  servers[1]->stop();
  advance(1s);
  EXPECT_THAT(serve_all(), IsBetween(0ms, 450ms));
  advance(5s);
  EXPECT_TRUE(brief.lease->holds());
}

TEST_F(LongQueue, WaitersReturnToTheirPlacesAfterAllServersHaveRestarted) {
  add_waiters(30);
  for (Server* server : servers) {
    restart(*server);
  }
  advance(1s);
  add_waiters(1);
  EXPECT_THAT(serve_all(), IsBetween(0ms, 50ms));
}

TEST_F(LongQueue, KilledWaitersCostNothing) {
  add_waiters(30);
  for (std::size_t killed = 0; killed < 25; ++killed) {
    waiters[killed]->process.kill();
  }
  waiters.erase(waiters.begin(), waiters.begin() + 25);
  advance(100ms);
  EXPECT_THAT(serve_all(), IsBetween(0ms, 300ms));
}

TEST_F(LongQueue, AProcessThatIsCutOffStallsTheQueueOnlyOnce) {
  Process& crowd = new_client();
  add_waiters(100, &crowd);
  waiters.clear();
  add_waiters(2);
  for (const Server* server : servers) {
    cut(crowd.host(), *server);
  }
  EXPECT_THAT(serve_all(), IsBetween(0s, 20s));
}

TEST_F(LongQueue, AProcessThatIsCutOffDuringAHoldDoesNotStallTheQueue) {
  Process& crowd = new_client();
  add_waiters(300, &crowd);
  waiters.clear();
  add_waiters(2);
  for (const Server* server : servers) {
    cut(crowd.host(), *server);
  }
  advance(15s);
  EXPECT_THAT(serve_all(), IsBetween(0ms, 50ms));
}

TEST_F(LongQueue, TheLimitOnWaitersIsExact) {
  for (int count = 0; count < 100; ++count) {
    waiters.push_back(&request(new_client(), options, {.waiting_max = 70}));
    advance(count % 10 == 0 ? 20ms : 0ms);
  }
  advance(30s);
  EXPECT_EQ(std::ranges::count(waiters, Errc::line_full, &LeaseRequest::error), 30);
  EXPECT_EQ(servers[0]->queues().size(), 70U);
}

TEST_F(LongQueue, WaitersWithinTheLimitStayWhenTheServersRestart) {
  add_waiters(20, nullptr, {.waiting_max = 20});
  for (Server* server : servers) {
    restart(*server);
    advance(5s);
  }
  EXPECT_THAT(serve_all(), IsBetween(0ms, 50ms));
}

TEST_F(LongQueue, ManyWaitersGiveUpTogetherWithoutDelayingTheOthers) {
  Process& crowd = new_client();
  add_waiters(1);
  add_waiters(300, &crowd);
  add_waiters(1);
  const std::uint64_t before = messages();
  for (std::size_t at = 1; at <= 300; ++at) {
    waiters[at]->stop.request_stop();
  }
  advance(1s);
  EXPECT_EQ(std::ranges::count_if(waiters, [](auto* one) { return one->error.has_value(); }), 300);
  EXPECT_EQ(servers[0]->queues().size(), 2U);
  // Each waiter needs one more round of messages to see that no handover to it can still succeed.
  EXPECT_LT(messages() - before, 300U * (20 + 2 * servers.size()));
  waiters.erase(waiters.begin() + 1, waiters.end() - 1);
  EXPECT_THAT(serve_all(), IsBetween(0ms, 50ms));
}

TEST_F(LongQueue, SleepingWaitersReturnToTheirPlacesAfterAMembershipChange) {
  add_waiters(60);
  std::vector<Server*> next = start_servers(1);
  next.insert(next.end(), {servers[0], servers[1]});
  ASSERT_TRUE(run_reconfigure(start_process(next), servers, next, true));
  advance(1s);
  EXPECT_EQ(next[0]->queues().size(), 60U);
  EXPECT_THAT(serve_all(), IsBetween(0ms, 300ms));
}

TEST_F(LongQueue, PermitsAreGrantedInOrder) {
  EXPECT_TRUE(holder.lease->release(1s));
  options.sharing = {.mode = Sharing::Mode::permits, .permits = 1, .of = 8};
  add_waiters(60);
  for (std::size_t served = 8; served < waiters.size(); ++served) {
    ASSERT_FALSE(waiters[served]->took) << served;
    waiters[served - 8]->lease->start_release(5s, [](const Result<void>&) {});
    ASSERT_TRUE(advance_until([&] { return waiters[served]->lease != nullptr; }, 200ms)) << served;
    advance(10ms);
  }
}

}  // namespace
}  // namespace dexlock::sim::queue_test
