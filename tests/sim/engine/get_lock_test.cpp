// The timing rules of get-lock, release-lock and handover.
#include "client/admin/admin.hpp"
#include "client/ops/owner_operations.hpp"
#include "engine_fixture.hpp"
#include "sim/cas/simulated_cas_store.hpp"

namespace dexlock::sim::get_lock_test {
namespace {

using std::chrono::milliseconds;

struct Script {
  Host& host;
  std::string owner = "me";
  Nanoseconds began = host.now().boot;

  [[nodiscard]] OwnedLock lock() const {
    return {.name = "job",
            .owner = {.key = owner, .shown = owner, .command = {}, .began = began},
            .who = owner,
            .state = OwnerState(host.context().paths.state(), "job", owner)};
  }
};

OneShotOptions terms(milliseconds timeout, milliseconds stop_timeout = 0s, milliseconds step = 1s) {
  OneShotOptions options;
  options.name = "job";
  options.timeout = timeout;
  options.stop_timeout = stop_timeout;
  options.step = step;
  return options;
}

class GetLockRules : public EngineTest {
 protected:
  Result<GetOutcome> get(const Script& script, const OneShotOptions& options = terms(30s)) {
    OwnedLock lock = script.lock();
    return command<GetOutcome>(script.host, [&](Engine& engine, auto done) {
      return start_get_lock(engine, lock, options, remarks, std::move(done));
    });
  }
  bool holds(const Script& script, const OneShotOptions& options = terms(30s)) {
    const auto outcome = get(script, options);
    return outcome && outcome->held;
  }
  Result<void> release(const Script& script) {
    OwnedLock lock = script.lock();
    return command<void>(script.host, [&](Engine& engine, auto done) {
      return start_release_lock(engine, lock, remarks, std::move(done));
    });
  }
  Result<ChangeOutcome> hand_over(const Script& script) {
    OwnedLock lock = script.lock();
    return command<ChangeOutcome>(script.host, [&](Engine& engine, auto done) {
      return start_handover(engine, lock, std::nullopt, std::move(done));
    });
  }
  // Calls get-lock four times a second, and returns how long it took to get the lock.
  Nanoseconds time_to_get(const Script& script, const OneShotOptions& options = terms(30s)) {
    const Nanoseconds began = sim.now();
    while (!holds(script, options) && sim.now() < began + 2min) {
      advance(250ms);
    }
    return sim.now() - began;
  }

  Script me{add_host(servers)};
  Script other{add_host(servers), "other"};
  Remarks remarks;
};

TEST_F(GetLockRules, AHolderSurvivesLoginsThatSuddenlyTakeLongerThanACall) {
  ASSERT_TRUE(holds(me, terms(60s)));
  sim.network.time_to_connect = 12s;
  for (const Nanoseconds began = sim.now(); sim.now() < began + 5min; advance(1s)) {
    ASSERT_TRUE(holds(me, terms(60s)));
  }
}

TEST_F(GetLockRules, AHolderSurvivesLoginsThatTakeAlmostHalfOfItsTimeout) {
  ASSERT_TRUE(holds(me, terms(10s)));
  sim.network.time_to_connect = 4s;
  for (const Nanoseconds began = sim.now(); sim.now() < began + 1min; advance(100ms)) {
    ASSERT_TRUE(holds(me, terms(10s)));
  }
}

TEST_F(GetLockRules, ARenewalUsesSlowLoginsAlthoughOneServerIsQuick) {
  for (Nanoseconds delay = 4s; delay < 15s; delay += 50ms) {
    for (const milliseconds timeout : {10min, 11min}) {  // The second call also raises the times.
      ASSERT_TRUE(holds(me, terms(10min, 0s, 10s)));
      advance(10s);
      hang(2);
      sim.after(delay, [&] { hang(0); });
      const GetOutcome outcome = get(me, terms(timeout, 0s, 10s)).value();
      EXPECT_LT(command_took, delay + 1s) << delay << ' ' << timeout.count();
      EXPECT_GT(outcome.left, timeout - 7s) << delay << ' ' << timeout.count();
      ASSERT_TRUE(release(me));
    }
  }
}

TEST_F(GetLockRules, ACallWaitsThreeStepsForLoginsAlthoughOneServerIsQuick) {
  ASSERT_TRUE(holds(me));
  for (Nanoseconds delay = 15s; delay < 29s; delay += 250ms) {
    ASSERT_TRUE(release(me));
    for (const milliseconds timeout : {10min, 11min}) {  // The second call raises the times.
      hang(2);
      sim.after(delay, [&] { hang(0); });
      const auto outcome = get(me, terms(timeout, 0s, 10s));
      ASSERT_TRUE(outcome && outcome->held) << delay << ' ' << command_took;
      ASSERT_GT(outcome->left, timeout - 30s) << delay << ' ' << command_took;
    }
  }
}

TEST_F(GetLockRules, ACallWaitsThreeStepsIfAllLoginsAreSlow) {
  ASSERT_TRUE(holds(me));
  for (Nanoseconds delay = 15s; delay < 29s; delay += 1s) {
    ASSERT_TRUE(release(me));
    sim.network.time_to_connect = delay;
    ASSERT_TRUE(holds(me, terms(10min, 0s, 10s))) << delay << ' ' << command_took;
  }
}

TEST_F(GetLockRules, TheRequestAfterADelayGetsOnlyTheRestOfThePatience) {
  ASSERT_TRUE(holds(me));
  ASSERT_TRUE(release(me));
  OneShotOptions options = terms(30s);
  options.delay = 1s;
  options.patience = 6s;
  hang(2);
  sim.after(4s, [&] { hang(0); });
  sim.after(4500ms, [&] { hang(2); });  // The call has found the lock free, and is in its delay.
  EXPECT_FALSE(holds(me, options));
  EXPECT_GE(command_took, 6900ms);
  EXPECT_LT(command_took, 8s);
}

TEST_F(GetLockRules, AHolderSurvivesSlowLoginsAlthoughOneServerIsQuick) {
  ASSERT_TRUE(holds(me));
  for (const Nanoseconds began = sim.now(); sim.now() < began + 5min; advance(1s)) {
    const Nanoseconds called = sim.now();
    hang(2);
    sim.after(8s, [&] { hang(0); });
    ASSERT_TRUE(holds(me)) << called - began;
    advance(std::max<Nanoseconds>(called + 8s - sim.now(), 0s));
  }
}

TEST_F(GetLockRules, AnUrgentRenewalUsesItsWholeTimeAlthoughOneServerIsQuick) {
  ASSERT_TRUE(holds(me, terms(2min)));
  advance(1min);
  hang(2);
  sim.after(40s, [&] { hang(0); });
  EXPECT_GT(get(me, terms(2min)).value().left, 110s);
  advance(1min);
  hang(2);
  const std::uint64_t events = sim.counts.of(Seen::events);
  EXPECT_THAT(get(me, terms(2min)).value().left, IsBetween(2s, 3s));
  EXPECT_LT(sim.counts.of(Seen::events) - events, 2000U);  // The repeats do not spin.
}

TEST_F(GetLockRules, ARenewalReachesAServerWhoseFirstLoginHasFailed) {
  for (const Nanoseconds logged_in : {4000ms, 4500ms}) {
    ASSERT_TRUE(holds(me, terms(2min)));
    advance(10s);
    hang(1);
    servers[1]->stop();
    sim.after(100ms, [&] {
      servers[1]->start();
      hang(2);
    });
    sim.after(logged_in, [&] { hang(1); });
    EXPECT_GT(get(me, terms(2min)).value().left, 118s) << logged_in;
    EXPECT_LT(command_took, 6s) << logged_in;
    hang(0);
    ASSERT_TRUE(release(me));
  }
}

// The commands of back-to-work choose their patience, but let it grow.
TEST_F(GetLockRules, AChosenPatienceGrowsOnSlowServersOnlyIfItMay) {
  OneShotOptions options = terms(60s);
  options.patience = 3s;
  sim.network.time_to_connect = 12s;
  const auto gets_lock = [&](bool may_grow) {
    for (int call = 0; call < 5; ++call) {
      OwnedLock lock = me.lock();
      const auto outcome = command<GetOutcome>(me.host, [&](Engine& engine, auto done) {
        return start_get_lock(engine, lock, options, remarks, std::move(done), may_grow);
      });
      if (outcome && outcome->held) {
        return true;
      }
    }
    return false;
  };
  EXPECT_FALSE(gets_lock(false));
  EXPECT_TRUE(gets_lock(true));
}

class GetLockWithoutReplies : public GetLockRules {
 protected:
  // The replies stop when the servers grant the lock, and return after the call's limit.
  void fail_after_grant(const OneShotOptions& options) {
    const std::uint64_t grants = record().count;
    const auto set_replies = [this](auto change) {
      for (const Server* server : servers) {
        (sim.network.*change)(me.host.index(), server->index(), Direction::to_client);
      }
    };
    std::function<void()> watch = [&] {
      if (record().count == grants) {
        sim.after(10us, watch);
      } else {
        set_replies(&Network::cut);
        sim.after(6s, [set_replies] { set_replies(&Network::mend); });
      }
    };
    sim.after(10us, watch);
    EXPECT_FALSE(holds(me, options));
  }

  const Record& record() { return sim.checkers.lock("job").newest(); }
};

TEST_F(GetLockWithoutReplies, AFailedCallReleasesItsOwnGrant) {
  fail_after_grant(terms(30s));
  EXPECT_TRUE(record().is_free());
}

TEST_F(GetLockWithoutReplies, AFailedCallReleasesItsOwnGrantAfterEarlierRefusals) {
  ASSERT_TRUE(holds(other));
  ASSERT_FALSE(holds(me));
  ASSERT_TRUE(release(other));
  fail_after_grant(terms(30s));
  EXPECT_TRUE(record().is_free());
  EXPECT_TRUE(holds(me));
}

TEST_F(GetLockWithoutReplies, AFailedCallDoesNotEndTheStopTimeoutOfAnEarlierHold) {
  ASSERT_TRUE(holds(me, terms(30s, 1min)));
  advance(31s);
  ASSERT_FALSE(holds(me, terms(30s, 1min)));
  fail_after_grant(terms(30s, 1min));
  EXPECT_FALSE(holds(other));
}

// Such a host follows a minority of its list only when it has given up on all the other servers.
TEST_F(GetLockRules, ALoopOnANewHostFollowsARecoveryAlthoughLostServersAreSilent) {
  for (const std::size_t silent : {4U, 1U}) {
    const auto old = start_group(5);
    ASSERT_TRUE(holds({add_host(old)}, terms(1s)));
    ReconfigurationOptions options;
    options.from_minority = old[0]->identity().proposed->id;
    options.longest_timeout = 1s;
    std::string from = old[0]->address();
    for (std::size_t lost = 1; lost < old.size(); ++lost) {
      lost <= silent ? old[lost]->set_hung(true) : old[lost]->stop();
      from += " " + old[lost]->address();
    }
    options.from = from;
    Host& admin =
        add_host({old[0], &sim.add_server(old[0]->kind()), &sim.add_server(old[0]->kind())});
    ASSERT_TRUE(
        prepare_reconfiguration(start_process(admin), admin.context(), options).value()->run());
    for (const auto timeout : {1s, 3s, 10s, 30s, 120s}) {
      const Script script{add_host(old)};
      EXPECT_LT(time_to_get(script, terms(timeout)), 1min) << silent << ' ' << timeout.count();
      EXPECT_TRUE(release(script));
    }
  }
}

TEST_F(GetLockRules, ASilentHolderKeepsTheLockForItsTimeoutAndStopTimeout) {
  ASSERT_TRUE(holds(me, terms(5s, 3s)));
  EXPECT_THAT(time_to_get(other), IsBetween(8s, 8500ms));
  EXPECT_FALSE(holds(me));
  EXPECT_TRUE(holds(other));
}

TEST_F(GetLockRules, ASilentHolderIsEvictedAlthoughOnlyTheSlowestServerKnowsOfIt) {
  servers[1]->stop();
  ASSERT_TRUE(holds(me, terms(5s)));
  servers[1]->start();
  servers[2]->stop();
  bool is_held = false;
  for (int call = 0; call < 10 && !is_held; ++call) {
    servers[0]->set_hung(true);
    sim.after(50ms, [this] { servers[0]->set_hung(false); });
    is_held = holds(other);
    advance(1s);
  }
  EXPECT_TRUE(is_held);
}

TEST_F(GetLockRules, AHolderThatRenewsKeepsTheLockFromAWaiterWithASmallerTimeout) {
  for (int second = 0; second < 10; ++second) {
    ASSERT_EQ(get(me, terms(3s)).value().token, 1U);
    ASSERT_FALSE(holds(other, terms(100ms, 0s, 10s)));
    advance(1s);
  }
  ASSERT_TRUE(holds(me, terms(3s)));
  EXPECT_THAT(time_to_get(other, terms(100ms, 0s, 10s)), IsBetween(3s, 3500ms));
}

TEST_F(GetLockRules, LongerTimesApplyToAWaiterThatHasObservedTheShorterOnes) {
  ASSERT_TRUE(holds(me, terms(5s)));
  ASSERT_FALSE(holds(other));
  advance(4s);
  const GetOutcome raised = get(me, terms(60s, 30s)).value();
  EXPECT_THAT(raised.left, IsBetween(59s, 60s));
  EXPECT_EQ(raised.token, 1U);
  EXPECT_THAT(time_to_get(other), IsBetween(90s, 91s));
  EXPECT_FALSE(holds(me, terms(60s)));
}

TEST_F(GetLockRules, ACallMayRaiseOneTimeAndLowerTheOther) {
  ASSERT_TRUE(holds(me, terms(20s, 5s)));
  EXPECT_THAT(get(me, terms(10s, 15s)).value().left, IsBetween(19s, 20s));
  EXPECT_THAT(time_to_get(other), IsBetween(35s, 36s));
}

TEST_F(GetLockRules, LongerTimesWithAnUnknownOutcomeDoNotCount) {
  ASSERT_TRUE(holds(me, terms(30s)));
  hang(2);
  const GetOutcome unknown = get(me, terms(1h)).value();
  EXPECT_FALSE(unknown.held);
  EXPECT_THAT(remarks.warnings, testing::Contains(HasSubstr("cannot raise TIMEOUT")));
  EXPECT_THAT(unknown.reason, HasSubstr("too few lock servers"));
  EXPECT_EQ(me.lock().state.load()->lease, 30s);
  hang(0);
  EXPECT_EQ(get(me, terms(1h)).value().token, 1U);
}

TEST_F(GetLockRules, LongerTimesDoNotBringBackALockThatWasBroken) {
  ASSERT_TRUE(holds(me));
  ASSERT_TRUE(amend("job", BreakHolder{FencingToken{1}}));
  EXPECT_THAT(get(me, terms(1h)).value().reason, HasSubstr("lost: the lock was taken away"));
}

class GetLockOnADatabase : public GetLockRules {
 protected:
  void SetUp() override { route_cas_links(sim, database); }

  CasServer database{sim};
  Script script{sim.add_host({"postgresql://app@db/app?max_timeout=60s"})};
  Script rival{sim.add_host({"postgresql://app@db/app?max_timeout=60s"})};
};

TEST_F(GetLockOnADatabase, LongerTimesSurviveTheDeletionOfTheLock) {
  ASSERT_TRUE(holds(script, terms(5s)));
  ASSERT_TRUE(holds(script, terms(40s, 10s)));
  database.delete_lock("job");
  EXPECT_THAT(time_to_get(rival), IsBetween(50s, 52s));
}

TEST_F(GetLockOnADatabase, ALoopWhoseTimesExceedMaxTimeoutDoesNotKeepTheLock) {
  ASSERT_TRUE(holds(script, terms(10s)));
  for (int call = 0; call < 9; ++call, advance(1s)) {
    EXPECT_THAT(get(script, terms(10s, 1h)).value().reason, HasSubstr("max_timeout is 60s"));
    ASSERT_FALSE(holds(rival));
  }
  EXPECT_THAT(time_to_get(rival), IsBetween(0s, 2s));
}

TEST_F(GetLockOnADatabase, AMonitorWhoseTimesExceedMaxTimeoutKeepsTheLockWhileItStops) {
  ASSERT_TRUE(holds(script, terms(10s)));
  const OneShotOptions options = terms(10s, 1h);
  for (int call = 0; call < 30; ++call, advance(1s)) {
    OwnedLock lock = script.lock();
    const auto outcome = command<GetOutcome>(script.host, [&](Engine& engine, auto done) {
      return start_get_lock(engine, lock, options, remarks, std::move(done), true);
    });
    EXPECT_THAT(outcome.value().reason, HasSubstr("max_timeout is 60s"));
    ASSERT_FALSE(outcome->held || holds(rival));
  }
}

TEST_F(GetLockRules, TheNextOwnerOnTheHostOfACrashedOneTakesOverInOneCall) {
  ASSERT_TRUE(holds(me, terms(10s, 5s)));
  advance(1s);
  ASSERT_TRUE(holds(me, terms(10s, 5s)));
  advance(14s);
  EXPECT_FALSE(holds({me.host, "early"}));
  advance(2s);
  EXPECT_TRUE(holds({me.host, "next"}));
  EXPECT_THAT(remarks.warnings, testing::IsEmpty());
}

TEST_F(GetLockRules, AReleasedHoldLeavesNoObservation) {
  ASSERT_TRUE(holds(me));
  servers[2]->stop();
  ASSERT_TRUE(release(me));
  EXPECT_THAT(me.host.context().memory.seen("job")->sights, testing::IsEmpty());
}

TEST_F(GetLockRules, AnotherHostSaysOnceWhyItDoesNotTakeOverYet) {
  ASSERT_TRUE(holds(me, terms(10s)));
  ASSERT_FALSE(holds(other));
  advance(1s);
  ASSERT_TRUE(holds(me, terms(10s)));
  EXPECT_THAT(remarks.warnings, testing::IsEmpty());
  advance(1h);
  EXPECT_FALSE(holds(other));
  EXPECT_THAT(command_took, IsBetween(0s, 100ms));
  EXPECT_THAT(time_to_get(other), IsBetween(10s, 10500ms));
  EXPECT_THAT(remarks.warnings, testing::ElementsAre(HasSubstr("observe that for another 11 s")));
}

TEST_F(GetLockRules, ARenewalWithASmallerTimeoutDoesNotMakeTheLeaseShorter) {
  ASSERT_TRUE(holds(me, terms(10s)));
  EXPECT_THAT(get(me, terms(200ms, 0s, 100ms)).value().left, IsBetween(9s, 10s));
  EXPECT_THAT(time_to_get(other), IsBetween(10s, 10500ms));
}

TEST_F(GetLockRules, WhatAnotherHostHasObservedDoesNotCount) {
  ASSERT_TRUE(holds(me, terms(5s)));
  ASSERT_FALSE(holds(other));
  advance(1h);
  EXPECT_THAT(time_to_get(Script{add_host(servers)}), IsBetween(5s, 5500ms));
}

TEST_F(GetLockRules, ALapsedLeaseIsReportedWithoutAServerAndTheNextCallMayAcquireAgain) {
  ASSERT_TRUE(holds(me));
  advance(31s);
  const GetOutcome lapsed = get(me).value();
  EXPECT_FALSE(lapsed.held);
  EXPECT_THAT(lapsed.reason, HasSubstr("lost: TIMEOUT (30 s) expired"));
  EXPECT_EQ(command_took, 0s);
  EXPECT_EQ(get(me).value().token, 2U);
}

TEST_F(GetLockRules, AProgramThatStartedAfterItsOwnersLeaseAcquiresImmediately) {
  ASSERT_TRUE(holds(me));
  advance(31s);
  EXPECT_EQ(get(Script{me.host}).value().token, 2U);
  EXPECT_TRUE(remarks.warnings.empty());
}

TEST_F(GetLockRules, AGrantThatArrivesWithTooLittleTimeLeftIsNotUsed) {
  ASSERT_TRUE(holds(me, terms(4s)));
  advance(1s);
  // The renewal is confirmed in time, but the process is then paused for most of the lease.
  OwnedLock lock = me.lock();
  const OneShotOptions options = terms(4s);
  const auto outcome = command<GetOutcome>(me.host, [&](Engine& engine, auto done) {
    auto& process = static_cast<Process&>(engine.runtime());
    process.after_each_task.emplace_back(
        [&, before = lock.state.load()->start, slept = false]() mutable {
          if (lock.state.load()->start.boot > before.boot && !std::exchange(slept, true)) {
            process.pause();
            sim.after(3s, [&process] { process.resume(); });
          }
        });
    return start_get_lock(engine, lock, options, remarks, std::move(done));
  });
  EXPECT_FALSE(outcome.value().held);
  EXPECT_THAT(outcome->reason, HasSubstr("too little of the lease is left"));
  EXPECT_EQ(lock.state.load()->token.value, 0U);
}

TEST_F(GetLockRules, WithoutAMajorityALeaseCountsWhileTwoStepsAreLeft) {
  ASSERT_TRUE(holds(me, terms(12s)));
  servers[0]->stop();
  servers[1]->stop();
  advance(9s);
  EXPECT_THAT(get(me, terms(12s)).value().left, IsBetween(2s, 3s));
  advance(1100ms);
  EXPECT_THAT(get(me, terms(12s)).error().text, HasSubstr("lost: the lease cannot be renewed"));
  EXPECT_FALSE(holds(me, terms(12s, 0s, 1ms))) << "a later call must not take the loss back";
}

TEST_F(GetLockRules, ARenewalThatHangsLeavesTheCallerTimeToStop) {
  ASSERT_TRUE(holds(me, terms(12s)));
  hang(3);
  EXPECT_THAT(get(me, terms(12s)).value().left, IsBetween(6900ms, 7s));
  EXPECT_THAT(get(me, terms(12s)).value().left, IsBetween(2s, 2100ms));
  advance(500ms);
  EXPECT_EQ(get(me, terms(12s)).error().code, Errc::no_quorum);
  EXPECT_THAT(command_took, IsBetween(700ms, 800ms));
}

class GetLockAfterRefusals : public GetLockRules {
 protected:
  void fail_one_renewal() {
    ASSERT_TRUE(holds(me, terms(12s)));
    servers[0]->stop();
    servers[1]->stop();
    ASSERT_TRUE(holds(me, terms(12s)));
  }
  void restart() {
    servers[0]->start();
    servers[1]->start();
  }
  std::string renew_until_lost() {
    auto outcome = get(me, terms(12s));
    for (int call = 0; call < 20 && outcome && outcome->held; ++call) {
      advance(1s);
      outcome = get(me, terms(12s));
    }
    return outcome ? outcome->reason : outcome.error().text;
  }
};

TEST_F(GetLockAfterRefusals, ALastCallWithoutAnswersReportsTheEarlierCause) {
  fail_one_renewal();
  restart();
  hang(3);
  EXPECT_THAT(renew_until_lost(), testing::ContainsRegex("an earlier renewal failed: .*refused"));
}

TEST_F(GetLockAfterRefusals, ACallAfterTheEndOfTheLeaseReportsTheEarlierCause) {
  fail_one_renewal();
  advance(12s);
  EXPECT_THAT(renew_until_lost(), testing::ContainsRegex("an earlier renewal failed: .*refused"));
}

TEST_F(GetLockAfterRefusals, ALastCallThatSeesTheCauseDoesNotRepeatIt) {
  fail_one_renewal();
  EXPECT_THAT(renew_until_lost(),
              testing::AllOf(HasSubstr("refused"), testing::Not(HasSubstr("earlier"))));
}

TEST_F(GetLockAfterRefusals, ALockThatWasBrokenIsNotBlamedOnTheServers) {
  fail_one_renewal();
  restart();
  ASSERT_TRUE(amend("job", BreakHolder{FencingToken{1}}));
  EXPECT_THAT(renew_until_lost(),
              testing::AllOf(HasSubstr("lost: "), testing::Not(HasSubstr("earlier"))));
}

TEST_F(GetLockAfterRefusals, ASuccessfulRenewalMakesTheCauseObsolete) {
  fail_one_renewal();
  restart();
  advance(1s);
  ASSERT_TRUE(holds(me, terms(12s)));
  hang(3);
  EXPECT_THAT(renew_until_lost(),
              testing::AllOf(HasSubstr("lost: "), testing::Not(HasSubstr("earlier"))));
}

TEST_F(GetLockRules, ADelayPostponesAnAcquireButNotARenewalOrARefusal) {
  OneShotOptions options = terms(30s);
  options.delay = 3s;
  ASSERT_TRUE(holds(me, options));
  EXPECT_THAT(command_took, IsBetween(3s, 3100ms));
  ASSERT_TRUE(holds(me, options));
  EXPECT_THAT(command_took, IsBetween(0s, 100ms));
  EXPECT_FALSE(holds(other, options));
  EXPECT_THAT(command_took, IsBetween(0s, 100ms));
}

TEST_F(GetLockRules, AClientThatComesDuringTheDelayGoesFirst) {
  OneShotOptions options = terms(30s);
  options.delay = 3s;
  Process& rival = new_client();
  sim.after(1s, [&] { request(rival, {.name = "job"}); });
  EXPECT_THAT(get(me, options).value().reason, HasSubstr("held by " + rival.name()));
}

TEST_F(GetLockRules, ADelayedCallDoesNotOvertakeARivalWhoseVotesAreOnTheirWay) {
  OneShotOptions options = terms(30s);
  options.delay = 3s;
  for (unsigned slow = 0; slow < 8; ++slow) {  // Each bit stands for a server.
    for (const Nanoseconds lead : {0us, 300us, 1000us, 3000us, 10000us}) {
      SCOPED_TRACE(testing::Message() << "slow " << slow << ", lead " << lead.count() << " ns");
      Host& host = add_host(servers);
      Process& rival = start_process(host);
      ASSERT_TRUE(await(request(rival, {.name = "connect"})).lease->release(1s));
      ASSERT_TRUE(is_free("job"));
      advance(1s);
      for (std::size_t server = 0; server < servers.size(); ++server) {
        if (((slow >> server) & 1U) != 0) {
          const std::size_t from = host.index();
          const std::size_t to = servers[server]->index();
          sim.network.cut(from, to, Direction::to_server);
          sim.after(200ms, [this, from, to] { sim.network.mend(from, to, Direction::to_server); });
        }
      }
      LeaseRequest& first = request(rival, {.name = "job", .try_once = true});
      advance(lead);
      const Script late{add_host(servers)};
      EXPECT_FALSE(holds(late, options));
      EXPECT_TRUE(await(first).lease && first.lease->release(1s)) << first.why;
      static_cast<void>(release(late));
      advance(1s);
    }
  }
}

TEST_F(GetLockRules, AReleaseDuringACallDoesNotCancelItsDelay) {
  OneShotOptions options = terms(30s);
  options.delay = 3s;
  sim.network.added_round_trip = 20ms;
  for (milliseconds offset = 0ms; offset < 150ms; offset += 5ms) {
    SCOPED_TRACE(offset.count());
    Host& host = add_host(servers);
    const LeaseRequest& holder = await(request(start_process(host), {.name = "job"}));
    for (const Server* server : servers) {
      const std::size_t from = host.index();
      const std::size_t to = server->index();
      sim.network.cut(from, to, Direction::to_server);
      sim.after(offset, [this, from, to] { sim.network.mend(from, to, Direction::to_server); });
    }
    const std::uint64_t grants = sim.checkers.lock("job").newest().count;
    static_cast<void>(holder.lease->release(1ms));
    const Script late{add_host(servers)};
    time_to_get(late, options);
    EXPECT_THAT(command_took, IsBetween(3s, 4s));
    EXPECT_EQ(sim.checkers.lock("job").newest().count, grants + 1) << "no grant is given back";
    ASSERT_TRUE(release(late));
  }
}

TEST_F(GetLockRules, ATakeoverThatBecomesPossibleDuringACallDoesNotCancelItsDelay) {
  OneShotOptions options = terms(30s, 0s, 5s);
  options.delay = 3s;
  sim.network.added_round_trip = 20ms;
  for (milliseconds offset = 0ms; offset < 250ms; offset += 10ms) {
    SCOPED_TRACE(offset.count());
    ASSERT_TRUE(holds({add_host(servers)}, terms(5s)));
    const Script standby{add_host(servers)};
    ASSERT_FALSE(holds(standby, options));
    advance(4800ms + offset);
    time_to_get(standby, options);
    EXPECT_THAT(command_took, IsBetween(3s, 4s));
    ASSERT_TRUE(release(standby));
  }
}

TEST_F(GetLockOnADatabase, AnUnusedOfferIsNotReportedAsTheHolder) {
  ASSERT_TRUE(holds(script));
  const std::string first = get(rival).value().holder;
  advance(1s);
  ASSERT_FALSE(holds(rival));
  ASSERT_TRUE(hand_over(script).value().done);
  const GetOutcome offered = get(script).value();
  EXPECT_FALSE(offered.held);
  EXPECT_EQ(offered.holder, "");
  EXPECT_EQ(offered.departed, first);
  ASSERT_TRUE(holds(rival));
  EXPECT_NE(get(script).value().holder, "");
}

TEST_F(GetLockOnADatabase, ALoopWithADelayQueuesAndTakesOver) {
  OneShotOptions options = terms(10s);
  options.delay = 500ms;
  ASSERT_TRUE(holds(script, options));
  for (int call = 0; call < 2; ++call, advance(1s)) {
    ASSERT_FALSE(holds(rival, options));
  }
  EXPECT_TRUE(hand_over(script).value().done);
  EXPECT_TRUE(holds(rival, options));
  EXPECT_THAT(command_took, IsBetween(500ms, 600ms));
  EXPECT_THAT(time_to_get(script, options), IsBetween(10500ms, 12s));
  database.delete_lock("job");
  EXPECT_THAT(time_to_get(rival, options), IsBetween(10s, 13s));
}

TEST_F(GetLockRules, ADelayAppliesIfOnlyTheSlowestServerKnowsThatTheHolderIsDead) {
  OneShotOptions options = terms(30s);
  options.delay = 3s;
  servers[1]->stop();
  ASSERT_TRUE(holds(me, terms(5s)));
  ASSERT_FALSE(holds(other, options));
  advance(10s);
  servers[1]->start();
  servers[0]->set_hung(true);
  sim.after(50ms, [this] { servers[0]->set_hung(false); });
  EXPECT_TRUE(holds(other, options));
  EXPECT_THAT(command_took, IsBetween(3s, 4s));
}

TEST_F(GetLockRules, ALoopWithADelayCanReceiveAHandover) {
  OneShotOptions options = terms(30s);
  options.delay = 500ms;
  ASSERT_TRUE(holds(me));
  for (int call = 0; call < 3; ++call, advance(1s)) {
    ASSERT_FALSE(holds(other, options));
  }
  EXPECT_TRUE(hand_over(me).value().done);
  EXPECT_TRUE(holds(other, options));
}

TEST_F(GetLockRules, NothingIsSentIfTheStateCannotBeSaved) {
  ASSERT_TRUE(holds(me));
  ASSERT_TRUE(release(me));
  me.host.files.is_full = true;
  EXPECT_FALSE(get(me));
  advance(1s);
  EXPECT_EQ(get(other).value().token, 2U);
}

TEST_F(GetLockRules, AnUnconfirmedReleaseFailsButEndsTheLease) {
  ASSERT_TRUE(holds(me, terms(600s)));
  hang(2);
  EXPECT_EQ(release(me).error().code, Errc::no_quorum);
  EXPECT_THAT(command_took, IsBetween(59900ms, 60100ms)) << "silent servers may only be slow";
  EXPECT_FALSE(holds(me, terms(600s)));
  hang(1);
  EXPECT_TRUE(release(me));
  EXPECT_TRUE(holds(other));
}

TEST_F(GetLockRules, AReleaseWaitsForSlowServersButNotForDeadOnes) {
  ASSERT_TRUE(holds(me, terms(120s)));
  sim.network.added_round_trip = 20s;
  EXPECT_TRUE(release(me));
  sim.network.added_round_trip = 0s;
  ASSERT_TRUE(holds(other, terms(120s)));
  servers[0]->stop();
  servers[1]->stop();
  EXPECT_FALSE(release(other));
  EXPECT_THAT(command_took, IsBetween(5s, 5100ms));
}

TEST_F(GetLockRules, ACallOutlastsItsUsualLimitWhileTheServersAnswerUnlessItHasItsOwn) {
  sim.network.added_round_trip = 4s;
  OneShotOptions options = terms(120s);
  options.patience = 5s;
  EXPECT_FALSE(holds(me, options));
  EXPECT_THAT(command_took, IsBetween(5s, 5100ms));
  EXPECT_TRUE(holds(me, terms(120s)));
}

TEST_F(GetLockRules, ALoopGetsAndKeepsALockOnSlowServersAndIsQuickAgainAfterward) {
  for (const auto& [connect, reply] : {std::pair(6s, 0s), {15s, 0s}, {0s, 5s}, {0s, 20s}}) {
    SCOPED_TRACE((connect + reply).count());
    sim.network.time_to_connect = connect;
    sim.network.added_round_trip = reply;
    EXPECT_FALSE(holds(me, terms(120s)));
    EXPECT_THAT(command_took, IsBetween(5s, 5100ms));
    time_to_get(me, terms(120s));
    for (const Nanoseconds end = sim.now() + 5min; sim.now() < end; advance(1s)) {
      ASSERT_TRUE(holds(me, terms(120s)));
    }
    ASSERT_TRUE(release(me));
    sim.network.time_to_connect = sim.network.added_round_trip = 0s;
    ASSERT_TRUE(holds(me));
    ASSERT_TRUE(release(me));
  }
}

TEST_F(GetLockRules, AHandoverWithoutAMajorityKeepsTheLock) {
  ASSERT_TRUE(holds(me, terms(600s)));
  LeaseRequest& waiter = request(new_client(), {.name = "job"});
  advance(1s);
  hang(2);
  EXPECT_THAT(hand_over(me).error().text, HasSubstr("this owner still holds it"));
  hang(0);
  EXPECT_EQ(get(me, terms(600s)).value().token, 1U);
  servers[2]->stop();
  advance(5s);
  EXPECT_TRUE(hand_over(me).value().done);
  EXPECT_TRUE(await(waiter).lease);
}

}  // namespace
}  // namespace dexlock::sim::get_lock_test
