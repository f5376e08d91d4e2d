// Raising the tokens of a group while its locks are in use.
#include "client/admin/admin.hpp"
#include "engine_fixture.hpp"
#include "sim/users/idle_locks.hpp"

namespace dexlock::sim::raise_epoch_test {
namespace {

class RaiseTokens : public EngineTest {
 protected:
  Result<void> raise_to(std::uint64_t epoch) {
    Process& process = new_client();
    return raise_epoch(process, process.host().context(), Epoch{epoch});
  }
  std::uint64_t epoch_of(std::size_t server) const {
    return servers[server]->identity().proposed->epoch.value;
  }
  // The last server stops just before it would enter the first jump.
  void raise_without_last_server() {
    Process& process = new_client();
    process.on_group_step = [this](const GroupStep&) { servers[2]->stop(); };
    EXPECT_FALSE(raise_epoch(process, process.host().context(), Epoch{4096}));
    EXPECT_EQ(epoch_of(0), 1024U);
    EXPECT_EQ(epoch_of(2), 1U);
    servers[2]->start();
  }
  Result<std::unique_ptr<Reconfiguration>> plan_recovery_from_last_server() {
    ReconfigurationOptions options;
    options.from =
        servers[0]->address() + ' ' + servers[1]->address() + ' ' + servers[2]->address();
    options.from_minority = servers[2]->identity().active;
    servers[0]->lose();
    servers[1]->lose();
    Process& process = start_process({servers[2]});
    return prepare_reconfiguration(process, process.host().context(), options);
  }
};

TEST_F(RaiseTokens, HoldersAndWaitersCarryOn) {
  for (const ServerType kind : {ServerType::native, ServerType::ssh}) {
    servers = start_group(3, kind);
    const std::uint64_t changes = sim.counts.of(Seen::epochs);
    LeaseRequest& holder = hold({.name = "a", .timeout = 10s});
    LeaseRequest& waiter = request(new_client(), {.name = "a"});
    ASSERT_TRUE(raise_to(2048));
    ASSERT_TRUE(raise_to(2048));
    EXPECT_EQ(sim.counts.of(Seen::epochs) - changes, 2U);
    advance(20s);
    EXPECT_TRUE(holder.lease->holds());
    ASSERT_TRUE(holder.lease->release(1s));
    ASSERT_TRUE(await(waiter).lease);
    EXPECT_EQ(waiter.lease->token(), make_token(Epoch{2048}, 2).value);
  }
}

TEST_F(RaiseTokens, ChangesNothingUnlessAllMembersAreListedAndReachable) {
  servers[2]->stop();
  EXPECT_THAT(raise_to(9).error().text, HasSubstr("every lock server must be reachable"));
  servers[2]->start();
  ASSERT_TRUE(raise_to(2));
  servers[2] = start_servers(1).front();
  EXPECT_THAT(raise_to(9).error().text, HasSubstr("not exactly the members"));
  EXPECT_EQ(epoch_of(0), 2U);
}

TEST_F(RaiseTokens, SurvivesBeingKilledAtAnyStep) {
  for (int steps = 1; steps <= 6; ++steps) {
    SCOPED_TRACE(steps);
    servers = start_group(3);
    const IdleLocks idle(servers, 3, 10, sim.random);
    Process& process = new_client();
    process.on_group_step = [&process, left = steps](const GroupStep&) mutable {
      if (--left == 0) {
        process.kill();
      }
    };
    process.run(
        [&] { static_cast<void>(raise_epoch(process, process.host().context(), Epoch{9})); });
    advance(1s);
    hold({.name = "a"}).process.exit();
    ASSERT_TRUE(raise_to(9));
    EXPECT_EQ(idle.find_loss(servers), std::nullopt);
  }
}

TEST_F(RaiseTokens, AMemberThatMissedAJumpCatchesUpBeforeTheNextOne) {
  raise_without_last_server();
  ASSERT_TRUE(raise_to(2048));
  EXPECT_EQ(sim.counts.of(Seen::epochs), 3U);
  EXPECT_EQ(epoch_of(2), 2048U);
}

TEST_F(RaiseTokens, ARecoveryFromAMemberThatMissedTheJumpGoesHigher) {
  raise_without_last_server();
  const auto change = plan_recovery_from_last_server();
  ASSERT_TRUE(change) << change.error().text;
  ASSERT_TRUE((*change)->run());
  EXPECT_GT(epoch_of(2), epoch_of(0));
}

TEST_F(RaiseTokens, ARecoveryDoesNotGrantTheFastVoteOfAnOutdatedSurvivor) {
  servers[2]->stop();
  LeaseRequest& first = hold({.name = "a"});
  ASSERT_TRUE(first.lease->release(1s));
  first.process.exit();
  servers[2]->start();
  Process& client = new_client();
  sim.findings.ignore("chain");  // The recovery forgets the first grant.
  sim.findings.ignore("linearizable");
  const auto recovery = plan_recovery_from_last_server();
  ASSERT_TRUE(recovery) << recovery.error().text;
  cut(client.host(), *servers[0]);
  cut(client.host(), *servers[1]);
  LeaseRequest& waiter = request(client, {.name = "a", .timeout = 10min});
  ASSERT_TRUE((*recovery)->run());
  ASSERT_TRUE(await(waiter).lease) << waiter.why;
  EXPECT_GT(waiter.lease->token(), 1U);
}

}  // namespace
}  // namespace dexlock::sim::raise_epoch_test
