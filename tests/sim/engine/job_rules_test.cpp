// The job options of a lease: once, waiting_max and replace.
#include "engine_fixture.hpp"

namespace dexlock::sim::job_rules_test {
namespace {

class JobRules : public EngineTest {
 protected:
  void finish_job(LeaseRequest& holder) {
    sim.checkers.lock("job").jobs.on_ended_well("today", FencingToken{holder.lease->token()});
    holder.lease->note_job_done();
  }
};

TEST_F(JobRules, AJobRunsAgainUntilAHolderHasFinishedIt) {
  EXPECT_TRUE(hold({.name = "job"}, {.once = "today"}).lease->release(1s));
  LeaseRequest& second = hold({.name = "job"}, {.once = "today"});
  LeaseRequest& waiter = request(new_client(), {.name = "job"}, {.once = "today"});
  advance(1s);
  finish_job(second);
  EXPECT_TRUE(second.lease->release(1s));
  EXPECT_EQ(await(waiter).error, Errc::done_already);
  EXPECT_EQ(attempt({.name = "job"}, {.once = "today"}).error, Errc::done_already);
  hold({.name = "job"}, {.once = "tomorrow"});
}

TEST_F(JobRules, AJobWhoseHolderDiedRunsAgain) {
  hold({.name = "job"}, {.once = "today"}).process.kill();
  EXPECT_THAT(*hold({.name = "job"}, {.once = "today"}).took, IsBetween(30s, 31s));
}

TEST_F(JobRules, AFinishedJobIsRecordedAfterAnOutageThatItsLeaseOutlasts) {
  LeaseRequest& holder = hold({.name = "job", .timeout = 1000s}, {.once = "today"});
  servers[0]->stop();
  servers[1]->stop();
  sim.after(5min, [this] { servers[0]->start(); });
  finish_job(holder);
  holder.lease.reset();
  EXPECT_EQ(attempt({.name = "job"}, {.once = "today"}).error, Errc::done_already);
}

TEST_F(JobRules, AFullQueueTurnsANewWaiterAway) {
  LeaseRequest& holder = hold({.name = "job"});
  EXPECT_EQ(attempt({.name = "job"}, {.waiting_max = 0}).error, Errc::line_full);
  LeaseRequest& first = request(new_client(), {.name = "job"}, {.waiting_max = 1});
  advance(1s);
  EXPECT_EQ(attempt({.name = "job"}, {.waiting_max = 1}).error, Errc::line_full);
  EXPECT_TRUE(holder.lease->release(1s));
  EXPECT_TRUE(await(first).lease);
}

TEST_F(JobRules, ADeadWaiterDoesNotFillTheQueueForClientsWithoutSavedState) {
  hold({.name = "job", .timeout = 10s});
  LeaseRequest& dead = request(new_client(), {.name = "job", .timeout = 3s});
  advance(1s);
  dead.process.kill();
  advance(30s);
  const LeaseRequest& next = attempt({.name = "job", .wait = 1s}, {.waiting_max = 1});
  EXPECT_EQ(next.error, Errc::held_by_other) << next.why;
}

TEST_F(JobRules, AQueueLimitDoesNotKeepAClientFromTakingOverFromADeadHolder) {
  hold({.name = "job"}).process.kill();
  advance(1h);
  EXPECT_THAT(*hold({.name = "job"}, {.waiting_max = 0}).took, IsBetween(30s, 31s));
}

TEST_F(JobRules, ANewerJobAsksTheHolderToStopAndSupersedesOlderWaiters) {
  int requests = 0;
  const auto on_wanted = [&](const Wanted& wanted) { requests += wanted.replace ? 1 : 0; };
  LeaseRequest& holder = hold({.name = "job"}, {.replaceable = true, .on_wanted = on_wanted});
  advance(1s);
  LeaseRequest& older = request(new_client(), {.name = "job"}, {.replace = true});
  advance(1s);
  EXPECT_EQ(requests, 1);
  LeaseRequest& newer = request(new_client(), {.name = "job"}, {.replace = true});
  EXPECT_EQ(await(older).error, Errc::superseded);
  advance(1min);
  EXPECT_FALSE(newer.took) << "it must wait until the holder has stopped";
  EXPECT_TRUE(holder.lease->release(1s));
  EXPECT_TRUE(await(newer).lease);
}

TEST_F(JobRules, ALowerOrderIsSupersededEvenAfterTheHigherOneHasFinished) {
  EXPECT_TRUE(hold({.name = "job"}, {.replace = true, .order = 7}).lease->release(1s));
  advance(1h);
  EXPECT_EQ(attempt({.name = "job"}, {.replace = true, .order = 6}).error, Errc::superseded);
  hold({.name = "job"}, {.replace = true, .order = 8});
}

TEST_F(JobRules, AReplacementWaitsOutAnUnreachableHolder) {
  hold({.name = "job", .timeout = 30s, .stop_timeout = 10s}, {.replace = true}).process.kill();
  advance(1s);
  EXPECT_THAT(*hold({.name = "job"}, {.replace = true}).took, IsBetween(40s, 41s));
}

}  // namespace
}  // namespace dexlock::sim::job_rules_test
