// How long the operations of a lease wait for slow servers, and which causes their failures name.
#include "client/ops/operation_deadline.hpp"

#include "client/admin/admin.hpp"
#include "client/ops/reservation_ops.hpp"
#include "engine_fixture.hpp"

namespace dexlock::sim::operation_deadline_test {
namespace {

class SlowOperations : public EngineTest {
 protected:
  // Releases the lock as `run` does.
  Result<void> release(LeaseRequest& holder) {
    const Nanoseconds began = sim.now();
    std::optional<Result<void>> released;
    holder.lease->start_release(TimeLimit::at_least(5s), [&](auto result) { released = result; });
    EXPECT_TRUE(advance_until([&] { return released.has_value(); }));
    command_took = sim.now() - began;
    return released.value();
  }
};

TEST_F(SlowOperations, AJobIsRecordedIfTheServersBecomeSlowJustBeforeItsRelease) {
  LeaseRequest& holder = hold({.name = "job", .timeout = 120s}, {.once = "monday"});
  sim.network.added_round_trip = 20s;
  sim.checkers.lock("job").jobs.on_ended_well("monday", FencingToken{holder.lease->token()});
  holder.lease->note_job_done();
  EXPECT_TRUE(release(holder));
  EXPECT_EQ(attempt({.name = "job", .timeout = 120s}, {.once = "monday"}).error,
            Errc::done_already);
}

TEST_F(SlowOperations, AllLocksOfASetAreReleased) {
  LeaseRequest& holder = await(request_all(new_client(), {.timeout = 120s}, {"a", "b", "c"}));
  sim.network.added_round_trip = 20s;
  EXPECT_TRUE(release(holder));
}

TEST_F(SlowOperations, OnlyALimitThatTheCallerDidNotChooseGrows) {
  LeaseRequest& holder = hold({.name = "job", .timeout = 120s});
  sim.network.added_round_trip = 20s;
  std::optional<Result<void>> stored;
  holder.lease->start_set_value("a", TimeLimit::at_least(10s),
                                [&](auto result) { stored = result; });
  ASSERT_TRUE(advance_until([&] { return stored.has_value(); }));
  EXPECT_TRUE(stored.value());
  const Nanoseconds began = sim.now();
  EXPECT_FALSE(holder.lease->set_value("b", 2s));
  EXPECT_FALSE(holder.lease->release(3s));
  EXPECT_THAT(sim.now() - began, IsBetween(5s, 5010ms));
}

TEST_F(SlowOperations, DeadServersDoNotDelayAReleaseAndAreNamed) {
  LeaseRequest& holder = hold({.name = "job", .timeout = 1h});
  servers[0]->stop();
  servers[1]->stop();
  EXPECT_THAT(release(holder).error().text, HasSubstr(servers[1]->address()));
  EXPECT_THAT(command_took, IsBetween(5s, 5010ms));
}

TEST_F(SlowOperations, ServersThatHaveMissedARenewalDoNotDelayARelease) {
  LeaseRequest& holder = hold({.name = "job", .timeout = 120s});
  hang(3);
  advance(50s);
  EXPECT_FALSE(release(holder));
  EXPECT_THAT(command_took, IsBetween(5s, 5010ms));
}

TEST_F(SlowOperations, AGrantThatArrivesLateIsRenewedBeforeItIsUsed) {
  Process& client = new_client();
  ASSERT_TRUE(await(request(client, {.name = "connect"})).lease);
  hang(3);
  sim.after(3800ms, [this] { hang(0); });
  LeaseRequest& holder = await(request(client, {.name = "job", .timeout = 4s}));
  ASSERT_TRUE(holder.lease) << holder.why;
  EXPECT_THAT(holder.lease->remaining(), IsBetween(3s, 4s));
}

TEST_F(SlowOperations, ATryGivesUpOnSilentServersButNotOnThoseThatKeepAnswering) {
  Process& client = new_client();
  ASSERT_TRUE(await(request(client, {.name = "connect"})).lease);
  hang(3);
  const LeaseRequest& tried =
      await(request(client, {.name = "a", .timeout = 120s, .try_once = true}));
  EXPECT_THAT(*tried.took, IsBetween(5s, 6100ms));
  hang(0);
  sim.network.added_round_trip = 8s;
  hold({.name = "b", .timeout = 120s, .try_once = true});
}

TEST_F(SlowOperations, ALockCanBeReserved) {
  sim.network.added_round_trip = 12s;
  const LeaseSource source = new_client().lease_source();
  const ReserveRequest asked{.options = {.name = "a", .key = "key", .wait = 10min},
                             .names = {"a"},
                             .acquire = source.acquirer(source.prepare_locks({"a"}))};
  const auto reserved = source.engine->run<LockReservation>(
      [&](Engine& engine, auto done) { return start_reserve(engine, asked, std::move(done)); });
  EXPECT_TRUE(reserved) << reserved.error().text;
}

// The cluster decides to move when the last silent server times out, and moves in a later task. The
// timer of a deadline can expire in between, and then does so again in every call of a loop.
TEST_F(SlowOperations, ADeadlineDoesNotPassWhileTheClusterIsAboutToFollowARecoveredGroup) {
  const auto old = start_group(5);
  ReconfigurationOptions options;
  options.from_minority = old[0]->identity().proposed->id;
  options.longest_timeout = 1s;
  options.from = old[0]->address();
  for (std::size_t lost = 1; lost < old.size(); ++lost) {
    lost == 1 ? old[lost]->set_hung(true) : old[lost]->stop();
    options.from = *options.from + " " + old[lost]->address();
  }
  Host& admin =
      add_host({old[0], &sim.add_server(old[0]->kind()), &sim.add_server(old[0]->kind())});
  ASSERT_TRUE(
      prepare_reconfiguration(start_process(admin), admin.context(), options).value()->run());

  Process& process = start_process(old);
  std::optional<OperationDeadline> deadline;
  bool is_ready = false;
  Cluster cluster(process, cluster_options(process.host().context()),
                  {.on_ready = [&] { is_ready = true; },
                   .on_fatal = [](const Error& why) { ADD_FAILURE() << why.text; },
                   .on_change = [&](std::size_t) { EXPECT_GT(deadline->next_check(), 0ms); }});
  deadline.emplace(cluster, "job", TimeLimit::at_least(5s));
  cluster.open();
  EXPECT_TRUE(advance_until([&] { return is_ready; }, 20s));
}

using FailureCauses = EngineTest;

TEST_F(FailureCauses, AHolderKnowsTheFailingServersBeforeItsLeaseEnds) {
  LeaseRequest& holder = hold({.name = "job", .timeout = 2s});
  hang(1);
  servers[1]->stop();
  advance(1700ms);
  const std::string causes = holder.lease->renewal_problems();
  EXPECT_THAT(causes, HasSubstr(servers[0]->address() + ": not responding"));
  EXPECT_THAT(causes, HasSubstr(servers[1]->address()));
  EXPECT_THAT(causes, testing::Not(HasSubstr(servers[2]->address())));
  advance(1s);
  EXPECT_THAT(holder.lease->loss(),
              testing::EndsWith(" | " + servers[0]->address() +
                                ": received no response from a lock server | " +
                                servers[1]->address() + ": connection refused"));
}

TEST_F(FailureCauses, AWaitOnFullDisksIsAnOutageAndNotABusyLock) {
  for (Server* server : servers) {
    server->set_full(true);
  }
  Waiting latest;
  const LeaseRequest& waiter =
      attempt({.name = "job", .wait = 3s, .on_wait = [&](const Waiting& now) { latest = now; }});
  EXPECT_EQ(waiter.error, Errc::no_quorum);
  EXPECT_THAT(waiter.why, HasSubstr("cannot write"));
  EXPECT_THAT(latest.why, HasSubstr("cannot write"));
  EXPECT_TRUE(latest.outage);
}

}  // namespace
}  // namespace dexlock::sim::operation_deadline_test
