// A request that gives up leaves nothing behind.
#include "engine_fixture.hpp"

namespace dexlock::sim::withdrawal_test {
namespace {

using ReleaseState = PendingReleases::State;

class Withdrawal : public EngineTest {
 protected:
  const Record& record(const std::string& name = "job") { return sim.checkers.lock(name).newest(); }

  static ReleaseState state_of(Process& process) {
    return process.lease_source().engine->engine().pending_releases().state();
  }

  Process& connected_client() {
    Process& process = new_client();
    EXPECT_TRUE(await(request(process, {.name = "other"})).lease->release(1s));
    return process;
  }

  void cut_all(const Process& process, Direction direction) {
    for (const Server* server : servers) {
      sim.network.cut(process.host().index(), server->index(), direction);
    }
  }
  void mend_all(const Process& process, Direction direction) {
    for (const Server* server : servers) {
      sim.network.mend(process.host().index(), server->index(), direction);
    }
  }

  // The servers grant the lock, but their replies do not arrive until mend_all().
  Process& client_with_unknown_grant() {
    Process& process = connected_client();
    cut_all(process, Direction::to_client);
    EXPECT_THAT(*await(request(process, {.name = "job", .timeout = 10min, .wait = 1s})).took,
                IsBetween(1s, 2100ms));
    EXPECT_FALSE(record().is_free());
    return process;
  }
};

TEST_F(Withdrawal, ALateGrantIsReleasedAfterALongOutage) {
  Process& process = client_with_unknown_grant();
  EXPECT_EQ(state_of(process), ReleaseState::awaited);
  advance(5min);
  EXPECT_EQ(state_of(process), ReleaseState::overdue);
  mend_all(process, Direction::to_client);
  advance(45s);
  EXPECT_TRUE(record().is_free());
  EXPECT_EQ(state_of(process), ReleaseState::none);
}

TEST_F(Withdrawal, ALaterHoldOfTheSameProcessIsNotReleased) {
  Process& process = client_with_unknown_grant();
  LeaseRequest& later = request(process, {.name = "job"});
  mend_all(process, Direction::to_client);
  EXPECT_THAT(*await(later).took, IsBetween(0s, 2s));
  advance(2min);
  EXPECT_TRUE(later.lease->holds());
}

TEST_F(Withdrawal, ACanceledSetOrPoolLeavesAllItsLocksFreeOnSlowServers) {
  Process& process = connected_client();
  sim.network.added_round_trip = 3s;
  for (const bool is_set : {true, false}) {
    const std::vector<std::string> names{is_set ? "a" : "c", is_set ? "b" : "d"};
    LeaseRequest& made = is_set ? request_all(process, {}, names) : request_any(process, {}, names);
    advance(is_set ? 4s : 2s);
    made.stop.request_stop();
    EXPECT_EQ(await(made).error, Errc::outcome_unknown);
    ASSERT_TRUE(advance_until([&] { return state_of(process) != ReleaseState::awaited; }));
    for (const std::string& name : names) {
      EXPECT_EQ(record(name).count, 1U) << name;
      EXPECT_TRUE(record(name).is_free()) << name;
    }
  }
}

TEST_F(Withdrawal, AReleaseThatHasRunOutOfTimeContinues) {
  LeaseRequest& holder = hold({.name = "job", .timeout = 10min});
  servers[0]->stop();
  servers[1]->stop();
  EXPECT_FALSE(holder.lease->release(1s));
  holder.lease.reset();
  advance(1min);
  servers[0]->start();
  advance(20s);
  EXPECT_TRUE(record().is_free());
}

TEST_F(Withdrawal, AllAttemptsOfAProgramThatKeepsTryingAreWithdrawn) {
  Process& process = client_with_unknown_grant();
  for (int attempt = 0; attempt < 20; ++attempt) {
    EXPECT_TRUE(await(request(process, {.name = "job", .wait = 10ms})).error);
  }
  mend_all(process, Direction::to_client);
  advance(45s);
  EXPECT_TRUE(record().is_free());
  EXPECT_EQ(state_of(process), ReleaseState::none);
}

TEST_F(Withdrawal, ItEndsIfTheServersNeverComeBack) {
  Process& process = client_with_unknown_grant();
  for (Server* server : servers) {
    server->stop();
  }
  advance(61min);
  EXPECT_EQ(state_of(process), ReleaseState::none);
}

TEST_F(Withdrawal, WaitersForAFinishedJobNeitherGetTheLockNorWriteToIt) {
  sim.network.added_round_trip = 200ms;
  LeaseRequest& holder = hold({.name = "job"}, {.once = "today"});
  std::vector<LeaseRequest*> waiters;
  while (waiters.size() < 20) {
    waiters.push_back(&request(new_client(), {.name = "job"}, {.once = "today"}));
  }
  advance(10s);
  LeaseRequest& next = request(new_client(), {.name = "job"}, {.once = "tomorrow"});
  advance(10s);
  sim.checkers.lock("job").jobs.on_ended_well("today", FencingToken{holder.lease->token()});
  holder.lease->note_job_done();
  const std::uint64_t accepts = sim.counts.of(Seen::accepts);
  EXPECT_TRUE(holder.lease->release(5s));
  for (LeaseRequest* waiter : waiters) {
    EXPECT_EQ(await(*waiter).error, Errc::done_already);
    EXPECT_EQ(state_of(waiter->process), ReleaseState::none);
  }
  EXPECT_EQ(await(next).lease->token(), 2U);
  EXPECT_EQ(sim.counts.of(Seen::accepts) - accepts, 2 * servers.size());
}

// Eight waiters fill the head of the queue, so the next one sleeps.
class SleepingWaiter : public Withdrawal {
 protected:
  void SetUp() override {
    while (ahead.size() < 8) {
      ahead.push_back(&request(new_client(), options));
      advance(20ms);
    }
    last = &request(new_client(), options);
    advance(1s);
  }

  LeaseOptions options{.name = "job"};
  LeaseRequest& holder = hold(options);
  std::vector<LeaseRequest*> ahead;
  LeaseRequest* last = nullptr;
};

TEST_F(SleepingWaiter, ItsWithdrawalIsPendingUntilAMajorityHasConfirmedIt) {
  const auto engine = last->process.lease_source().engine;
  cut_all(last->process, Direction::to_server);
  last->stop.request_stop();
  await(*last);
  EXPECT_EQ(state_of(last->process), ReleaseState::awaited);
  EXPECT_TRUE(engine->engine().pending_releases().has_waiters());
  mend_all(last->process, Direction::to_server);
  EXPECT_TRUE(advance_until([&] { return state_of(last->process) == ReleaseState::none; }, 1min));
  EXPECT_FALSE(engine->engine().pending_releases().has_waiters());
  EXPECT_EQ(servers[0]->queues().size(), 8U);
}

// The waiter does not learn that it has reached the head. The holder sees its ticket in a renewal,
// and would use that list for a release without a prepare.
TEST_F(SleepingWaiter, AHolderThatHasSeenItsTicketDoesNotHandItTheLock) {
  last->process.pause();
  for (LeaseRequest* waiter : ahead) {
    waiter->process.kill();
  }
  const Nanoseconds before = holder.lease->elapsed();
  ASSERT_TRUE(advance_until([&] { return holder.lease->elapsed() < before; }));
  last->stop.request_stop();
  last->process.resume();
  await(*last);
  EXPECT_TRUE(holder.lease->release(1s));
  EXPECT_TRUE(record().is_free());
}

}  // namespace
}  // namespace dexlock::sim::withdrawal_test
