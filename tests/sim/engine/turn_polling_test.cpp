// Waiters on plain SSH servers take turns without handovers.
#include "engine_fixture.hpp"

namespace dexlock::sim::turn_polling_test {
namespace {

class PlainTurns : public EngineTest {
 protected:
  PlainTurns() { servers = start_group(3, ServerType::ssh); }

  std::vector<LeaseRequest*> add_waiters(std::size_t count) {
    std::vector<LeaseRequest*> added(count);
    for (LeaseRequest*& waiter : added) {
      waiter = &request(new_client(), options);
      advance(count > 10 ? 20ms : 1s);
    }
    advance(1s);
    return added;
  }

  void leave_dead_waiters(std::size_t count) {
    LeaseRequest& holder = hold(options);
    for (LeaseRequest* waiter : add_waiters(count)) {
      waiter->process.kill();
    }
    ASSERT_TRUE(holder.lease->release(1s));
  }

  // The holder asks again immediately after its release, and has to go last.
  void expect_turns(LeaseRequest& holder, std::vector<LeaseRequest*> waiters) {
    std::uint64_t token = holder.lease->token();
    ASSERT_TRUE(holder.lease->release(1s));
    waiters.push_back(&request(holder.process, options));
    for (LeaseRequest* waiter : waiters) {
      ASSERT_TRUE(advance_until([&] { return waiter->lease != nullptr; }, 1s));
      EXPECT_EQ(waiter->lease->token(), ++token);
      ASSERT_TRUE(waiter->lease->release(1s));
    }
  }

  LeaseOptions options{.name = "job"};
};

TEST_F(PlainTurns, ABusyWorkerGoesBehindTheWaiters) {
  LeaseRequest& holder = hold(options);
  expect_turns(holder, add_waiters(5));
}

TEST_F(PlainTurns, AWorkerThatHasSeenWaitersSendsNoPrepareBehindThem) {
  LeaseRequest& holder = hold(options);
  const auto waiters = add_waiters(2);
  ASSERT_TRUE(holder.lease->release(1s));
  LeaseRequest& worker = await(*waiters.front());
  waiters.back()->process.kill();  // The lock then stays free.
  advance(100ms);
  ASSERT_TRUE(worker.lease->release(1s));
  const std::uint64_t promises = sim.counts.of(Seen::promises);
  request(worker.process, options);
  advance(1s);
  EXPECT_EQ(sim.counts.of(Seen::promises), promises);
}

TEST_F(PlainTurns, AMixedGroupDoesNotWaitForItsHungPlainServer) {
  servers = start_servers(2);
  servers.insert(servers.begin(), &sim.add_server(ServerType::ssh));
  sim.form_group(servers);
  LeaseRequest& holder = hold(options);
  const auto waiters = add_waiters(3);
  hang(1);
  expect_turns(holder, waiters);
}

TEST_F(PlainTurns, AReaderWaitsBehindAWriter) {
  const LeaseOptions shared{.name = "job", .sharing = {.mode = Sharing::Mode::shared}};
  LeaseRequest& first = hold(shared);
  LeaseRequest& writer = *add_waiters(1).front();
  LeaseRequest& second = request(new_client(), shared);
  advance(20s);
  ASSERT_FALSE(second.lease);
  ASSERT_TRUE(first.lease->release(1s));
  ASSERT_TRUE(await(writer).lease);
  ASSERT_TRUE(writer.lease->release(1s));
  EXPECT_TRUE(await(second).lease);
}

TEST_F(PlainTurns, KilledWaitersDelayOnlyTheNextJob) {
  leave_dead_waiters(70);
  LeaseRequest& next = hold(options);
  EXPECT_THAT(next.took.value(), IsBetween(0s, 10s));
  EXPECT_EQ(next.lease->token(), 2U);
  ASSERT_TRUE(next.lease->release(1s));
  EXPECT_THAT(hold(options).took.value(), IsBetween(0s, 1s));
}

TEST_F(PlainTurns, ASingleTryIgnoresTickets) {
  leave_dead_waiters(1);
  EXPECT_TRUE(is_free("job"));
}

TEST_F(PlainTurns, AShortWaitPassesSilentWaitersAtItsEnd) {
  leave_dead_waiters(2);
  EXPECT_THAT(hold({.name = "job", .wait = 2s}).took.value(), IsBetween(2s, 3s));
}

TEST_F(PlainTurns, AWaiterThatGivesUpRemovesItsTicket) {
  LeaseRequest& holder = hold(options);
  EXPECT_EQ(attempt({.name = "job", .wait = 2s}).error, Errc::held_by_other);
  ASSERT_TRUE(holder.lease->release(1s));
  EXPECT_THAT(hold(options).took.value(), IsBetween(0s, 1s));
}

}  // namespace
}  // namespace dexlock::sim::turn_polling_test
