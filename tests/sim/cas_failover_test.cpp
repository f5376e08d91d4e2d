// Who keeps a lock through a failover or a restore, and how long the others wait. These tests run
// the shipped client in virtual time, with the default timeouts of 30 s and 5 minutes.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdlib>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "client/admin/admin.hpp"
#include "client/backends/cas/rules/recovery.hpp"
#include "client/ops/failover_limits.hpp"
#include "client/ops/owner_operations.hpp"
#include "scripted.hpp"
#include "sim/cas/simulated_cas_store.hpp"

namespace dexlock::sim::cas_failover_test {
namespace {

using namespace std::chrono_literals;
using enum CasServer::Failover;

class CasFailover : public Scripted {
 protected:
  void SetUp() override { start(CasFlavor::postgresql, "postgresql://app@db/app"); }
  void start(CasFlavor flavor, const std::string& address) {
    sim.scenario.cas = flavor;
    url = address;
    route_cas_links(sim, server.emplace(sim));
    ASSERT_TRUE(use("a"));
  }

  Host& host() { return sim.add_host({url}); }
  Result<LeasePointer> take(LeaseOptions options) {
    options.wait = options.wait.value_or(1s);
    return start_process(host()).lease_source().acquire(options, {}, {});
  }
  static Result<void> use_in(Process& process, const std::string& name,
                             std::chrono::seconds wait = 1s) {
    const auto lease = process.lease_source().acquire({.name = name, .wait = wait}, {}, {});
    return lease ? (*lease)->release(9s) : std::unexpected(lease.error());
  }
  Result<void> use(const std::string& name, std::chrono::seconds wait = 1s) {
    Process& process = start_process(host());
    auto used = use_in(process, name, wait);
    process.exit();
    return used;
  }
  // Requests a new name every second, and returns how long it took to get one.
  Nanoseconds time_to_any_lock(Process& process) {
    const Nanoseconds began = sim.now();
    while (!use_in(process, "n" + std::to_string(sim.next_number())) && sim.now() < began + 10min) {
    }
    return sim.now() - began;
  }
  void work_in(Process& process, Nanoseconds span) {
    for (const Nanoseconds end = sim.now() + span; sim.now() < end; advance(5s)) {
      ASSERT_TRUE(use_in(process, "a"));
    }
  }
  // Returns a worker that has started after an hour without a longer timeout, and is still active.
  Process& witness() {
    advance(61min);
    Process& process = start_process(host());
    work_in(process, 1min);
    EXPECT_EQ(root().spans.value().state, SpansInUse::State::fixed);
    return process;
  }
  // Returns the remaining lease, or zero if get-lock does not report the lock as held.
  std::chrono::milliseconds get_lock(Host& on, std::chrono::seconds timeout = 30s) {
    OwnedLock owned{.name = "a",
                    .owner = {.key = "me", .shown = "me", .command = {}, .began = {}},
                    .who = "me",
                    .state = OwnerState(on.context().paths.state(), "a", "me")};
    OneShotOptions options;
    options.name = "a";
    options.timeout = timeout;
    options.step = 1s;
    Remarks remarks;
    Process& process = start_process(on);
    DrivenEngine engine(process, on.context(), Process::call_options());
    const auto outcome = engine.run<GetOutcome>([&](Engine& running, auto done) {
      return start_get_lock(running, owned, options, remarks, std::move(done));
    });
    process.exit();
    return outcome && outcome->held ? outcome->left : 0ms;
  }
  void replicate() { static_cast<void>(server->await_standbys()); }
  // The standby lacks every write since replicate().
  void fail_over_to_stale_standby() {
    server->delay_standbys();
    server->fail_over();
  }
  CasRoot root() const { return parse_root(server->read("root").text).value(); }
  StoredLock lock() const { return parse_stored_lock(server->read("lock/a").text).value(); }
  Record record() const { return lock().durable.value; }

  std::string url;
  std::optional<CasServer> server;
};

TEST_F(CasFailover, AHolderContinuesThroughOutagesAndOutlastsTheWait) {
  const auto held = take({.name = "a"});
  ASSERT_TRUE(held);
  for (int failovers = 0; failovers < 2; ++failovers) {
    server->fail_over(clean);
    server->go_down_for(15s);
    advance(40s);
    ASSERT_TRUE((*held)->holds());
  }
  EXPECT_EQ(take({.name = "a"}).error().code, Errc::held_by_other);
  advance(6min);
  EXPECT_TRUE((*held)->holds());
  EXPECT_EQ(record().holders.size(), 1U);
  ASSERT_TRUE((*held)->release(9s));
  EXPECT_TRUE(use("a"));
}

TEST_F(CasFailover, ASuspendedHolderSurvivesASecondFailover) {
  const auto held = take({.name = "a", .timeout = 100s});
  ASSERT_TRUE(held);
  server->fail_over(clean);
  ASSERT_FALSE(take({.name = "a"}));
  ASSERT_EQ(lock().generation, 2U);
  server->fail_over(clean);
  advance(2min);
  EXPECT_TRUE((*held)->holds());
}

TEST_F(CasFailover, ReadersAndPermitsContinueAdmitNobodyAndGetTheirModeBack) {
  using enum Sharing::Mode;
  for (const Sharing sharing : {Sharing{shared}, Sharing{permits, 2, 5}, Sharing{permits, 1, 1}}) {
    LeaseOptions options{.name = "a"};
    options.sharing = sharing;
    const auto held = take(options);
    ASSERT_TRUE(held);
    const Record before = record();
    server->fail_over(clean);
    advance(1min);
    EXPECT_EQ(take(options).error().code, Errc::no_quorum);
    advance(5min);
    ASSERT_TRUE((*held)->holds());
    ASSERT_EQ(record().holders.size(), 1U);
    EXPECT_EQ(record().holders[0].mode, before.holders[0].mode);
    EXPECT_EQ(record().holders[0].weight, before.holders[0].weight);
    EXPECT_EQ(record().capacity, before.capacity);
    ASSERT_TRUE((*held)->release(9s));
  }
}

TEST_F(CasFailover, AValueCanBeTheFirstContact) {
  const auto held = take({.name = "a"});
  server->fail_over(clean);
  EXPECT_TRUE(held.value()->set_value("kept", 2s));
  EXPECT_EQ(record().data, "kept");
}

TEST_F(CasFailover, AReleaseStoresItsOutcomeAndDoesNotOpenTheLock) {
  const auto held = take({.name = "a"});
  server->fail_over(clean);
  held.value()->note_outcome(
      {.exit_status = 0, .succeeded = true, .started = host().wall_now(), .host = "here"});
  EXPECT_TRUE((*held)->release(2s));
  ASSERT_TRUE(record().last_run);
  EXPECT_EQ(record().last_run->token, (*held)->token());
  EXPECT_EQ(take({.name = "a"}).error().code, Errc::no_quorum);
}

TEST_F(CasFailover, GetLockContinuesOnlyWithAValidLease) {
  Host& script = host();
  ASSERT_GT(get_lock(script), 0s);
  server->fail_over(clean);
  advance(20s);
  EXPECT_GT(get_lock(script), 29s);
  server->fail_over(clean);
  advance(31s);
  EXPECT_EQ(get_lock(script), 0s);
  EXPECT_EQ(get_lock(script), 0s);
}

TEST_F(CasFailover, AHolderWhoseLongerTimeoutsWereLostDoesNotContinue) {
  Host& script = host();
  ASSERT_GT(get_lock(script), 0s);
  replicate();
  ASSERT_GT(get_lock(script, 100s), 99s);
  fail_over_to_stale_standby();
  EXPECT_EQ(get_lock(script, 100s), 0s);
}

// A heartbeat on a second connection can resume the holder before the old primary's reply arrives.
TEST_F(CasFailover, AHolderThatWasResumedWithShorterTimeoutsCannotRenewLongerOnes) {
  Host& script = host();
  ASSERT_GT(get_lock(script), 0s);
  const Holder holder = record().holders.at(0);
  replicate();
  ASSERT_GT(get_lock(script, 100s), 99s);
  fail_over_to_stale_standby();
  ASSERT_FALSE(use("a"));
  StoredLock resumed = lock();
  ASSERT_TRUE(resume_holder(resumed, {{holder.token, holder.op}, holder.client}));
  const CasRead seen = server->read("lock/a");
  ASSERT_TRUE(server->write({"lock/a", seen.version, seen.lineage, stored_lock_text(resumed)}));
  advance(10s);
  EXPECT_LT(get_lock(script, 100s), 90s);
}

TEST_F(CasFailover, OnlyAPromotionLetsAHolderContinue) {
  const auto ends_lease = [this](const auto& event) {
    const auto held = take({.name = "a", .wait = 10min});
    event();
    advance(20s);
    return !held.value()->holds() && !root().settled;
  };
  EXPECT_TRUE(ends_lease([this] { server->declare_restored(); }));
  EXPECT_TRUE(ends_lease([this] { server->move_to_other_system(); }));
  EXPECT_TRUE(ends_lease([this] { server->restore_dump(clean); }));
  EXPECT_TRUE(ends_lease([this] {
    server->restore_dump(clean);
    server->fail_over(clean);
  }));
}

TEST_F(CasFailover, ARestoreIsCountedOnceEvenIfItsRecordingIsInterrupted) {
  server->restore_dump(clean);
  server->cancels_commits = true;
  EXPECT_FALSE(use("a"));
  server->cancels_commits = false;
  EXPECT_FALSE(use("a"));
  EXPECT_EQ(root().generation, 2U);
}

TEST_F(CasFailover, ACopyFromATemplateNeedsNoWait) {
  server->copy_from_template();
  EXPECT_TRUE(use("a"));
  EXPECT_EQ(root().generation, 1U);
}

TEST_F(CasFailover, TheWaitIsAnOutageThatEndsForEveryLock) {
  server->fail_over(clean);
  const Error refusal = use("a").error();
  EXPECT_EQ(refusal.code, Errc::no_quorum);
  EXPECT_TRUE(refusal.text.contains("for about 5 min more")) << refusal.text;
  const Nanoseconds waited = time_to_any_lock(start_process(host()));
  EXPECT_GT(waited, 5min);
  EXPECT_LT(waited, 5min + 10s);
  EXPECT_TRUE(use("a"));
}

TEST_F(CasFailover, AWitnessWaitsOnlyForTheTimeoutsInUse) {
  Process& worker = witness();
  server->fail_over();
  const Nanoseconds waited = time_to_any_lock(worker);
  EXPECT_GT(waited, 30s);
  EXPECT_LT(waited, 35s);
  EXPECT_TRUE(use("a"));
}

TEST_F(CasFailover, AWorkerThatHasJustRestartedIsAWitnessToo) {
  witness().exit();
  Process& worker = start_process(host());
  work_in(worker, 5s);
  server->fail_over(clean);
  EXPECT_LT(time_to_any_lock(worker), 35s);
}

TEST_F(CasFailover, AWitnessPassesItsKnowledgeOnForOneFailover) {
  Process& worker = witness();
  server->fail_over(clean);
  ASSERT_FALSE(use_in(worker, "a", 10s));
  worker.exit();
  EXPECT_LT(time_to_any_lock(start_process(host())), 35s);
  advance(2min);
  server->fail_over(clean);
  EXPECT_GT(time_to_any_lock(start_process(host())), 5min);
}

TEST_F(CasFailover, NobodyIsAWitnessAfterAPause) {
  Process& worker = witness();
  advance(1min);
  server->fail_over(clean);
  EXPECT_GT(time_to_any_lock(worker), 5min);
}

TEST_F(CasFailover, NobodyIsAWitnessAcrossASkippedTimeline) {
  Process& worker = witness();
  server->fail_over(clean);
  server->fail_over(clean);
  EXPECT_GT(time_to_any_lock(worker), 5min);
}

TEST_F(CasFailover, NobodyIsAWitnessWhileTheTimeoutsMayGrow) {
  Process& worker = start_process(host());
  work_in(worker, 1min);
  server->fail_over(clean);
  EXPECT_GT(time_to_any_lock(worker), 5min);
}

TEST_F(CasFailover, ALongerTimeoutIsAnOutageForAMinuteOnce) {
  witness();
  const LeaseSource source = start_process(host()).lease_source();
  const Nanoseconds began = sim.now();
  const auto refused = source.acquire({.name = "a", .timeout = 100s, .wait = 5s}, {}, {});
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Errc::no_quorum);
  EXPECT_TRUE(refused.error().text.contains("happens only once")) << refused.error().text;
  EXPECT_TRUE(use("a")) << "shorter timeouts are not affected";
  EXPECT_TRUE(source.acquire({.name = "a", .timeout = 100s, .wait = 2min}, {}, {}));
  EXPECT_GT(sim.now() - began, 60s);
  EXPECT_LT(sim.now() - began, 70s);
  EXPECT_TRUE(take({.name = "b", .timeout = 200s}));
}

TEST_F(CasFailover, SeparateCallsOnOneHostCompleteAnAnnouncement) {
  witness().exit();
  Host& script = host();
  EXPECT_EQ(get_lock(script, 100s), 0s);
  advance(45s);
  EXPECT_EQ(get_lock(script, 100s), 0s);
  advance(16s);
  EXPECT_GT(get_lock(script, 100s), 0s);
}

TEST_F(CasFailover, ALibraryWaitsForAnAnnouncementThatNobodyHasCompleted) {
  witness().exit();
  const auto run_in_new_container = [this] {
    Process& process = start_process(host());
    const auto lease =
        process.lease_source().acquire({.name = "a", .timeout = 100s, .try_once = true}, {}, {});
    const bool has_run = lease && (*lease)->release(9s);
    process.exit();
    return has_run;
  };
  EXPECT_FALSE(run_in_new_container());
  advance(3min);
  EXPECT_TRUE(run_in_new_container());
}

// The setting applies to the whole process, so this test forks.
TEST_F(CasFailover, ACommandWaitsForAnAnnouncementDespiteItsLimit) {
  witness().exit();
  const auto run = [this] {
    ignore_limits_after_failover();
    std::_Exit(take({.name = "a", .timeout = 100s}) ? 0 : 1);
  };
  EXPECT_EXIT(run(), testing::ExitedWithCode(0), "");
}

class CasIdleLocks : public CasFailover {
 protected:
  void SetUp() override {}

  std::size_t prune() {
    Host& admin = host();
    const auto plan = prepare_pruning(start_process(admin), admin.context(), {.idle = 1h});
    return plan.value()->run().value().removed;
  }
  // The restore may have lost a use of the lock.
  void expect_idle_time_to_count_from(const std::function<void()>& restore) {
    advance(2h);
    restore();
    ASSERT_TRUE(use("b", 10min));
    EXPECT_EQ(prune(), 0U);
    advance(2h);
    EXPECT_EQ(prune(), 2U);
  }
};

TEST_F(CasIdleLocks, AFailoverKeepsTheTimeOfTheLastUse) {
  CasFailover::SetUp();
  advance(2h);
  ASSERT_TRUE(use("recent"));
  server->fail_over(clean);
  ASSERT_TRUE(use("b", 10min));
  EXPECT_EQ(prune(), 1U);
  EXPECT_EQ(server->read("lock/a").version, "");
}

TEST_F(CasIdleLocks, ARestoredTableHasNoIdleLocks) {
  CasFailover::SetUp();
  expect_idle_time_to_count_from([this] {
    server->restore_dump(clean);
    EXPECT_FALSE(use("a")) << "this writes the lock in the new generation";
  });
}

TEST_F(CasIdleLocks, ARestoredNamespaceHasNoIdleLocks) {
  start(CasFlavor::kubernetes, "kubernetes://locks");
  expect_idle_time_to_count_from([this] {
    server->change_root([](CasRoot next) { return covering(std::move(next), 30s); });
    server->declare_restored();
  });
}

TEST_F(CasIdleLocks, ARestoredBucketHasNoIdleLocks) {
  start(CasFlavor::s3, kSimulatedBucket);
  expect_idle_time_to_count_from([this] {
    Host& admin = host();
    EXPECT_TRUE(declare_restored(start_process(admin), admin.context(), 0));
  });
}

}  // namespace
}  // namespace dexlock::sim::cas_failover_test
