// How the engine treats servers that are slow, and how quickly it still leaves silent ones.
#include "client/ops/owner_operations.hpp"
#include "engine_fixture.hpp"

namespace dexlock::sim {
namespace {

class SlowServers : public EngineTest {
 protected:
  std::uint64_t connections() { return sim.counts.of(Seen::connections); }
};

TEST_F(SlowServers, ALateRenewalCountsFromTheTimeAtWhichItWasSent) {
  LeaseRequest& job = hold({.name = "job", .timeout = 120s});
  sim.network.added_round_trip = 20s;
  advance(25s);
  for (int second = 0; second < 300; ++second) {
    ASSERT_THAT(job.lease->elapsed(), IsBetween(20s, 45s)) << second;
    advance(1s);
  }
}

TEST_F(SlowServers, AReplyAfterTheEndOfTheLeaseDoesNotBringItBack) {
  LeaseRequest& job = hold({.name = "job", .timeout = 30s});
  sim.network.added_round_trip = 26s;
  advance(2min);
  ASSERT_EQ(job.losses.size(), 1U);
  EXPECT_THAT(job.losses[0] - job.began, IsBetween(29s, 30100ms));
  EXPECT_FALSE(job.lease->holds());
}

TEST_F(SlowServers, ManyLocksSurviveOnTheOldConnectionsIfNewOnesCannotBeOpened) {
  Process& process = new_client();
  std::vector<LeaseRequest*> jobs;
  for (int number = 0; number < 100; ++number) {
    jobs.push_back(
        &await(request(process, {.name = "job" + std::to_string(number), .timeout = 120s})));
  }
  sim.network.added_round_trip = 20s;
  sim.network.time_to_connect = 1h;
  advance(10min);
  for (const LeaseRequest* job : jobs) {
    ASSERT_TRUE(job->lease->holds());
  }
}

TEST_F(SlowServers, AConnectionAttemptOutlivesItsLimit) {
  sim.network.time_to_connect = 40s;
  EXPECT_THAT(hold({.name = "job"}).took.value(), IsBetween(40s, 41s));
}

TEST_F(SlowServers, TheUsualLimitsReturnWhenRepliesAreFastAgain) {
  LeaseRequest& job = hold({.name = "job", .timeout = 60s});
  sim.network.added_round_trip = 10s;
  advance(2min);
  const std::uint64_t before = connections();
  advance(2min);
  EXPECT_EQ(connections(), before);
  sim.network.added_round_trip = {};
  advance(2min);
  hang(3);
  const LeaseRequest& other = await(request(job.process, {.name = "other", .try_once = true}));
  EXPECT_EQ(other.error, Errc::no_quorum);
  EXPECT_LE(other.took, 7s);
}

TEST_F(SlowServers, AWaitEndsAtItsOwnLimit) {
  hold({.name = "job", .timeout = 120s});
  sim.network.added_round_trip = 4s;
  EXPECT_THAT(attempt({.name = "job", .timeout = 120s, .wait = 25s}).took.value(),
              IsBetween(25s, 26100ms));
}

TEST_F(SlowServers, AWaiterKeepsItsTurnIfAHandoverLeavesNoTimeForARenewal) {
  sim.network.added_round_trip = 2s;
  // The holder's copy of the ticket is older with each step.
  for (auto held_for = 20000ms; held_for < 44s; held_for += 300ms) {
    const LeaseOptions options{.name = "job" + std::to_string(held_for.count()), .timeout = 120s};
    LeaseRequest& holder = hold(options);
    LeaseRequest& first = request(new_client(), options);
    advance(10s);
    LeaseRequest& second = request(new_client(), options);
    advance(held_for - 10s);
    ASSERT_TRUE(holder.lease->release(1min));
    ASSERT_TRUE(advance_until([&] { return first.took || second.took; }));
    ASSERT_TRUE(first.lease) << held_for.count();
    for (LeaseRequest* each : {&holder, &first, &second}) {
      each->process.exit();
    }
  }
}

TEST_F(SlowServers, AWaiterHasTimeToClaimAHandover) {
  sim.network.added_round_trip = 4s;
  LeaseRequest& first = hold({.name = "job", .timeout = 120s, .fifo = true});
  const std::uint64_t token = first.lease->token();
  LeaseRequest& second = request(new_client(), {.name = "job", .timeout = 120s, .fifo = true});
  advance(1min);
  ASSERT_TRUE(first.lease->release(1min));
  ASSERT_TRUE(await(second).lease);
  EXPECT_EQ(second.lease->token(), token + 1);  // A missed handover would have used up a token.
}

// Each unanswered call lets the next one assume slower servers, although they were unreachable.
TEST_F(SlowServers, AReleaseAfterAnOutageRepeatsALostRequestWithinHalfAMinute) {
  sim.scenario.ordered = sim.scenario.text =
      false;  // A message can get lost on an open connection.
  Host& host = add_host(servers);
  OwnedLock lock{.name = "job",
                 .owner = {},
                 .who = "script",
                 .state = OwnerState(host.context().paths.state(), "job", "script")};
  Remarks remarks;
  OneShotOptions options;
  options.name = lock.name;
  ASSERT_TRUE(command<GetOutcome>(host, [&](Engine& engine, auto done) {
    return start_get_lock(engine, lock, options, remarks, std::move(done));
  }));
  const auto release = [&] {
    return command<void>(host, [&](Engine& engine, auto done) {
      return start_release_lock(engine, lock, remarks, std::move(done));
    });
  };
  hang(2);
  for (int calls = 0; calls < 4; ++calls) {
    ASSERT_FALSE(release());
  }
  ASSERT_EQ(lock.state.assumed_delay(), 10s);
  hang(0);
  servers[0]->stop();
  sim.network.added_round_trip = 1s;
  sim.after(2s, [&] { cut(host, *servers[1]); });
  sim.after(4s, [&] { mend(host, *servers[1]); });
  EXPECT_TRUE(release());
  EXPECT_THAT(command_took, IsBetween(30s, 40s));
}

}  // namespace
}  // namespace dexlock::sim
