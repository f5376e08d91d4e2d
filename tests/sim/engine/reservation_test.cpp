// The rules of reservations, outcomes and `latest` that depend on time and on the order of events.
#include "client/ops/read_record.hpp"
#include "client/ops/reservation_ops.hpp"
#include "engine_fixture.hpp"
#include "protocol/record/older_keys.hpp"

namespace dexlock::sim::reservation_test {
namespace {

struct ReserveCall {
  Process& process;
  std::optional<Result<LockReservation>> result{};
  std::stop_source stop{};

  [[nodiscard]] bool has_succeeded() const { return result && result->has_value(); }
  [[nodiscard]] std::optional<Errc> error() const {
    return result && !*result ? std::optional(result->error().code) : std::nullopt;
  }
};

class Reserved : public EngineTest {
 protected:
  // Starts to reserve the lock "a" from a new host.
  ReserveCall& start_reserve(ReserveOptions options, ReserveRules rules = {},
                             std::chrono::milliseconds wall_offset = {}) {
    options.name = "a";
    ReserveCall& call = calls_.emplace_back(ReserveCall{client_with_clock(wall_offset)});
    call.process.at_end.emplace_back([&call] { call.stop.request_stop(); });
    call.process.lease_source().start_reserve(
        std::move(options), call.stop.get_token(),
        [&call](Result<LockReservation> result) { call.result = std::move(result); },
        std::move(rules));
    return call;
  }
  Process& client_with_clock(std::chrono::milliseconds wall_offset) {
    Host& host = add_host(servers);
    host.wall_offset = wall_offset;
    return start_process(host);
  }
  ReserveCall& finish(ReserveCall& call, Nanoseconds limit = 1min) {
    EXPECT_TRUE(advance_until([&] { return call.result.has_value(); }, limit));
    return call;
  }
  void reserve(ReserveOptions options) {
    EXPECT_TRUE(finish(start_reserve(std::move(options))).has_succeeded());
  }
  void unreserve(const std::string& key, const std::string& name = "a") {
    EXPECT_TRUE(command<std::vector<LockReservation>>(
        add_host(servers),
        [&](Engine& on, auto done) { return start_unreserve(on, name, key, std::move(done)); }));
  }

  Record record() {
    const auto read = command<Record>(add_host(servers), [](Engine& on, auto done) {
      return start_read(on, "a", 10s, std::move(done));
    });
    EXPECT_TRUE(read);
    return read.value_or(Record{});
  }
  [[nodiscard]] bool is_stored_on_a_server() const {
    return std::ranges::any_of(servers, [](const Server* server) {
      const auto found = server->disk().record("a");
      return found && !found->value->reservations.empty();
    });
  }

  // Each waiter arrives after the previous one has its place.
  std::vector<LeaseRequest*> add_waiters(std::size_t count) {
    std::vector<LeaseRequest*> added;
    while (added.size() < count) {
      added.push_back(&request(new_client(), {.name = "a"}));
      advance(20ms);
    }
    return added;
  }

  const LeaseOptions with_key{.name = "a", .timeout = 5s, .reservation_key = "key"};

 private:
  std::deque<ReserveCall> calls_;
};

TEST_F(Reserved, WaitersAreServedInOrderWhenTheReservationExpires) {
  reserve({.key = "key", .duration = 30s});
  const auto waiters = add_waiters(12);
  ASSERT_TRUE(await(*waiters[0]).lease);
  EXPECT_THAT(waiters[0]->took.value_or(0s), IsBetween(29900ms, 33s));
  for (std::size_t next = 1; next < waiters.size(); ++next) {
    ASSERT_TRUE(waiters[next - 1]->lease->release(1s));
    ASSERT_TRUE(advance_until([&] { return waiters[next]->lease != nullptr; }, 1s)) << next;
  }
  EXPECT_TRUE(record().reservations.empty());
}

TEST_F(Reserved, AnExtensionKeepsAWaiterOutBeyondTheFirstEnd) {
  reserve({.key = "key", .duration = 10s});
  LeaseRequest& waiter = *add_waiters(1).front();
  advance(8s);
  reserve({.key = "key", .duration = 20s});
  reserve({.key = "key", .duration = 1s});
  ASSERT_TRUE(await(waiter).lease);
  EXPECT_THAT(waiter.took.value_or(0s), IsBetween(28s, 31s));
}

TEST_F(Reserved, AFastClockEndsTheReservationButNotTheJobUnderIt) {
  reserve({.key = "key", .duration = 1h});
  LeaseRequest& job = hold(with_key);
  Host& fast = add_host(servers);
  fast.wall_offset = 2h;
  LeaseRequest& outsider = request(start_process(fast), {.name = "a"});
  advance(30s);
  EXPECT_FALSE(outsider.took);
  ASSERT_TRUE(job.lease->release(1s));
  EXPECT_TRUE(advance_until([&] { return outsider.lease != nullptr; }, 5s));
}

class Renewed : public Reserved {
 protected:
  void renew(const std::string& key = "key", std::chrono::milliseconds wall_offset = {},
             Sharing sharing = {}) {
    const ReserveOptions options{.key = key, .duration = 2min, .sharing = sharing};
    EXPECT_TRUE(finish(start_reserve(options, {.renewed = true}, wall_offset)).has_succeeded());
  }
  // Returns requests with each kind of limit.
  std::vector<LeaseRequest*> add_limited(std::chrono::milliseconds wall_offset) {
    return {&request(client_with_clock(wall_offset), {.name = "a", .try_once = true}),
            &request(client_with_clock(wall_offset), {.name = "a", .wait = 5s}),
            &request(client_with_clock(wall_offset), {.name = "a"}, {.waiting_max = 0})};
  }
  ReserveCall& start_stamped(const std::string& stamp, std::chrono::milliseconds wall_offset,
                             ReserveOptions options = {.wait = 10s}) {
    options.key = "key";
    options.duration = 1min;
    options.note = "run " + stamp;
    return start_reserve(std::move(options), {.rival_stamp = "start-"}, wall_offset);
  }
};

TEST_F(Renewed, NoClockTakesItWhileItIsRenewed) {
  renew();
  const WallTime since = record().reservations.at(0).since;
  LeaseRequest& patient = request(client_with_clock(24h), {.name = "a"});
  const auto limited = add_limited(150s);
  ReserveCall& rival = start_reserve({.key = "rival", .try_once = true}, {}, 150s);
  advance(20s);
  renew();
  advance(2s);
  for (const LeaseRequest* one : limited) {
    EXPECT_THAT(one->error, testing::AnyOf(Errc::held_by_other, Errc::line_full));
  }
  EXPECT_EQ(rival.error(), Errc::held_by_other);
  for (int round = 0; round < 3; ++round) {
    advance(100s);
    renew("key", -1h);  // The stored end time no longer changes.
  }
  EXPECT_FALSE(patient.took);
  EXPECT_EQ(record().reservations.at(0).since, since);
}

TEST_F(Renewed, AStartYieldsToAnOlderProgramThatHasNotAddedItsStampYet) {
  start_reserve({.key = "key", .duration = 1min}, {}, 0s);
  advance(1s);
  ReserveCall& second = start_reserve({.key = "key", .duration = 1min, .note = "run start-2"},
                                      {.rival_stamp = "start-"}, 0s);
  advance(1s);
  EXPECT_EQ(second.error(), Errc::held_by_other);
}

TEST_F(Renewed, AWaiterTakesOverFromADeadRunnerWhateverTheClocksShow) {
  for (const auto& [owner, waiter] :
       {std::pair(0h, 0h), {5h, 0h}, {-5h, 0h}, {0h, -5h}, {0h, 5h}}) {
    renew("key", owner);
    LeaseRequest& job = hold({.name = "a", .timeout = 2min, .reservation_key = "key"});
    LeaseRequest& next = request(client_with_clock(waiter), {.name = "a"});
    job.process.kill();
    ASSERT_TRUE(await(next).lease);
    EXPECT_THAT(next.took.value_or(0s), IsBetween(2min, 125s));
    ASSERT_TRUE(next.lease->release(1s));
  }
}

TEST_F(Renewed, ALimitDoesNotKeepAClientFromTakingOver) {
  const LeaseOptions single{.name = "a", .try_once = true};
  const LeaseOptions brief{.name = "a", .wait = 5s};
  for (const auto& [options, job] : {std::pair(single, JobOptions{}),
                                     {brief, JobOptions{}},
                                     {LeaseOptions{.name = "a"}, JobOptions{.waiting_max = 0}}}) {
    renew();
    hold(with_key).process.kill();
    advance(1min);
    EXPECT_FALSE(attempt(options, job).lease);
    advance(1min);
    LeaseRequest& next = hold(options, job);
    EXPECT_THAT(next.took.value_or(0s), IsBetween(2min, 122s));
    ASSERT_TRUE(next.lease && next.lease->release(1s));
  }
}

TEST_F(Renewed, AShortWaitAlsoOutlastsTheLongLeaseOfTheDeadRunner) {
  renew();
  hold({.name = "a", .timeout = 4min, .reservation_key = "key"}).process.kill();
  advance(2min);
  EXPECT_THAT(hold({.name = "a", .wait = 5s}).took.value_or(0s), IsBetween(4min, 245s));
}

TEST_F(Renewed, AFastClockTakesOnlyThePermitOfTheDeadRunner) {
  const Sharing permit{Sharing::Mode::permits, 1, 2};
  renew("dead", {}, permit);
  renew("alive", {}, permit);
  LeaseRequest& next =
      request(client_with_clock(1h), {.name = "a", .sharing = permit, .try_once = true});
  for (int round = 0; round < 7; ++round) {
    advance(20s);
    renew("alive", {}, permit);
  }
  EXPECT_TRUE(next.lease) << next.why;
  EXPECT_THAT(record().reservations,
              testing::ElementsAre(testing::Field(&Reservation::key, "alive")));
}

TEST_F(Renewed, DeadRunnersDoNotFillTheRecordOfASharedLock) {
  const Sharing shared{Sharing::Mode::shared};
  for (std::size_t dead = 0; dead < kReservationsMax; ++dead) {
    renew(std::to_string(dead), {}, shared);
  }
  advance(2min);
  EXPECT_TRUE(finish(start_reserve({.key = "next", .sharing = shared}), 125s).has_succeeded());
}

TEST_F(Renewed, AFixedExtensionOutlastsTheRenewals) {
  renew();
  reserve({.key = "key", .duration = 4min});
  renew();
  EXPECT_THAT(hold({.name = "a"}).took.value_or(0s), IsBetween(239s, 242s));
}

TEST_F(Renewed, OnlyOneOfTwoRacingStartsWinsWhateverTheirClocksShow) {
  for (const Sharing sharing : {Sharing{}, Sharing{Sharing::Mode::permits, 1, 2}}) {
    for (const auto offset : {0h, 24h, -24h}) {
      for (const auto head_start : {0ms, 2ms, 5ms, 20ms, 1000ms}) {
        ReserveCall& first = start_stamped("start-1", {}, {.sharing = sharing, .wait = 10s});
        advance(head_start);
        ReserveCall& second = start_stamped("start-2", offset, {.sharing = sharing, .wait = 10s});
        EXPECT_NE(finish(first).has_succeeded(), finish(second).has_succeeded());
        EXPECT_EQ(record().reservations.at(0).note,
                  first.has_succeeded() ? "run start-1" : "run start-2");
        unreserve("key");
      }
    }
  }
}

TEST_F(Renewed, AStampYieldsOnlyToItsOwnerOrAfterItsWholeLength) {
  EXPECT_TRUE(finish(start_stamped("earlier-1", {})).has_succeeded());
  EXPECT_TRUE(finish(start_stamped("start-1", {})).has_succeeded());
  EXPECT_TRUE(finish(start_stamped("start-1", {})).has_succeeded());
  ReserveCall& second = start_stamped("start-2", 1h, {});
  advance(59s);
  EXPECT_FALSE(second.result);
  EXPECT_TRUE(finish(second, 5s).has_succeeded());
}

TEST_F(Reserved, TheKeyGoesAheadOfAHundredWaiters) {
  reserve({.key = "key"});
  const auto waiters = add_waiters(100);
  LeaseRequest& first = hold(with_key);
  EXPECT_THAT(first.took.value_or(1h), IsBetween(0ms, 50ms));

  // This job has to wait, and its ticket is the last one in the queue.
  LeaseRequest& second = request(new_client(), with_key);
  advance(3s);
  ASSERT_TRUE(first.lease->release(1s));
  ASSERT_TRUE(advance_until([&] { return second.lease != nullptr; }, 3s));
  ASSERT_TRUE(second.lease->release(1s));

  EXPECT_TRUE(std::ranges::none_of(waiters, [](const auto* one) { return one->took.has_value(); }));
  unreserve("key");
  EXPECT_TRUE(advance_until([&] { return waiters.front()->lease != nullptr; }, 100ms));
}

TEST_F(Reserved, ReserveWaitsInTheOrderOfArrival) {
  LeaseRequest& holder = hold({.name = "a"});
  ReserveCall& first = start_reserve({.key = "first"});
  advance(1s);
  LeaseRequest& second = *add_waiters(1).front();
  ReserveCall& third = start_reserve({.key = "third"});
  advance(1s);
  ReserveCall& fourth = start_reserve({.key = "fourth"});
  advance(1s);

  ASSERT_TRUE(holder.lease->release(1s));
  ASSERT_TRUE(finish(first, 1s).has_succeeded());
  advance(1min);
  EXPECT_FALSE(second.took);
  unreserve("first");
  ASSERT_TRUE(advance_until([&] { return second.lease != nullptr; }, 1s));
  EXPECT_FALSE(third.result);
  ASSERT_TRUE(second.lease->release(1s));
  ASSERT_TRUE(finish(third, 1s).has_succeeded());
  advance(5s);
  EXPECT_FALSE(fourth.result);
}

TEST_F(Reserved, SimultaneousCallsWithOneKeyGetTheSameLockOfAPool) {
  for (int round = 0; round < 12; ++round) {
    std::vector<ReserveCall*> calls;
    for (int job = 0; job < 4; ++job) {
      calls.push_back(
          &start_reserve({.key = "key", .any = {"b", "c", "d", "e"}, .try_once = round % 2 == 0}));
      advance(round * 300us);
    }
    std::set<std::string> names;
    for (ReserveCall* call : calls) {
      ASSERT_TRUE(finish(*call, 5s).has_succeeded());
      names.insert((*call->result)->name);
    }
    ASSERT_EQ(names.size(), 1U) << "in round " << round;
    unreserve("key", *names.begin());
  }
}

TEST_F(Reserved, ADeadCallWithTheSameKeyDelaysAPoolForOneLeaseOnly) {
  ReserveCall& dead = start_reserve({.key = "key", .any = {"b"}});
  ASSERT_TRUE(advance_until([&] {
    return !sim.checkers.lock("a").newest().is_free() || !sim.checkers.lock("b").newest().is_free();
  }));
  dead.process.kill();
  const Nanoseconds began = sim.now();
  EXPECT_TRUE(finish(start_reserve({.key = "key", .any = {"b"}})).has_succeeded());
  EXPECT_THAT(sim.now() - began, IsBetween(10s, 15s));
}

TEST_F(Reserved, AJobThatLooksLikeReserveDelaysNothing) {
  for (const std::string& command :
       {std::string("reserve"), "reserve --any " + job_key_hash("key")}) {
    LeaseRequest& job = hold({.name = "a", .command = command});
    EXPECT_EQ(finish(start_reserve({.key = "key", .try_once = true}), 100ms).error(),
              Errc::held_by_other);
    EXPECT_TRUE(finish(start_reserve({.key = "key", .any = {"b"}}), 1s).has_succeeded());
    unreserve("key", "b");
    ASSERT_TRUE(job.lease->release(1s));
  }
}

class ReservedPermit : public Reserved {
 protected:
  const LeaseOptions permit{.name = "a", .sharing = {Sharing::Mode::permits, 1, 2}};
};

TEST_F(ReservedPermit, TheOtherPermitIsHandedOverInOrderBehindACrowdThatIsKeptOut) {
  reserve({.key = "key", .sharing = permit.sharing});
  const auto kept_out = add_waiters(120);
  LeaseRequest* holder = &request(new_client(), permit, {.waiting_max = 1});
  ASSERT_TRUE(advance_until([&] { return holder->lease != nullptr; }, 100ms));
  std::vector<LeaseRequest*> admitted;
  while (admitted.size() < 12) {
    admitted.push_back(&request(new_client(), permit, {.waiting_max = 12}));
    advance(50ms);
  }
  for (LeaseRequest* next : admitted) {
    ASSERT_TRUE(holder->lease->release(1s));
    ASSERT_TRUE(advance_until([&] { return next->lease != nullptr; }, 100ms)) << next->why;
    holder = next;
  }

  // Without the reservation, the order of arrival applies again.
  LeaseRequest& last = request(new_client(), permit);
  advance(1s);
  ASSERT_TRUE(amend("a", PutOnHold{"maintenance"}));
  unreserve("key");
  ASSERT_TRUE(holder->lease->release(1s));
  advance(1s);
  ASSERT_TRUE(amend("a", LiftHold{}));
  EXPECT_TRUE(advance_until([&] { return kept_out.front()->lease != nullptr; }, 1s));
  EXPECT_FALSE(last.took);
}

TEST_F(ReservedPermit, ASleepingWaiterNoticesALaterReservation) {
  LeaseRequest& holder = hold({.name = "a"});
  start_reserve({.key = "key", .sharing = permit.sharing});
  advance(100ms);
  add_waiters(12);
  LeaseRequest& sleeper = request(new_client(), permit);
  advance(1s);
  ASSERT_TRUE(holder.lease->release(1s));
  EXPECT_TRUE(advance_until([&] { return sleeper.lease != nullptr; }, 2s));
}

TEST_F(ReservedPermit, WaitersOfTheSameProcessDoNotBlockTheOtherPermit) {
  servers = start_group(3, ServerType::ssh);
  reserve({.key = "key", .sharing = permit.sharing});
  Process& process = new_client();
  for (int count = 0; count < 120; ++count) {
    request(process, {.name = "a"});
  }
  advance(1s);
  LeaseRequest& admitted = request(process, permit);
  EXPECT_TRUE(advance_until([&] { return admitted.lease != nullptr; }, 2s));
}

TEST_F(Reserved, ReserveWaitsThroughAnOutageUnlessItHasALimit) {
  hang(2);
  ReserveCall& patient = start_reserve({.key = "key", .duration = 1min});
  ReserveCall& limited = start_reserve({.key = "limited", .wait = 5s});
  ReserveCall& single = start_reserve({.key = "single", .try_once = true});
  EXPECT_EQ(finish(limited, 8s).error(), Errc::no_quorum);
  EXPECT_EQ(finish(single, 8s).error(), Errc::no_quorum);
  advance(2min);
  EXPECT_FALSE(patient.result);
  hang(0);
  ASSERT_TRUE(finish(patient, 30s).has_succeeded());
  advance(50s);  // The duration counts from the write, not from the start of the call.
  EXPECT_FALSE(is_free("a"));
}

class LostReply : public Reserved {
 protected:
  // The servers receive the reservation, but the client receives nothing more for a while.
  ReserveCall& reserve_unheard(ReserveOptions options) {
    ReserveCall& call = start_reserve(std::move(options));
    EXPECT_TRUE(advance_until([&] { return is_stored_on_a_server(); }));
    for (const Server* server : servers) {
      sim.network.cut(call.process.host().index(), server->index(), Direction::to_client);
    }
    advance(1min);
    for (const Server* server : servers) {
      sim.network.mend(call.process.host().index(), server->index(), Direction::to_client);
    }
    return finish(call);
  }
};

TEST_F(LostReply, AWaitingReserveFindsItsOwnReservation) {
  EXPECT_TRUE(reserve_unheard({.key = "key"}).has_succeeded());
  EXPECT_EQ(record().reservations.size(), 1U);
  hold(with_key);
}

TEST_F(LostReply, ASingleTryReportsThatTheOutcomeIsUnknown) {
  EXPECT_EQ(reserve_unheard({.key = "key", .try_once = true}).error(), Errc::outcome_unknown);
  EXPECT_EQ(record().reservations.size(), 1U);
  unreserve("key");
  hold({.name = "a", .wait = 15s});
}

TEST_F(LostReply, AReleaseThatContinuesAfterAFailedCallReservesNothing) {
  ReserveCall& call = start_reserve({.key = "key", .try_once = true});
  ASSERT_TRUE(advance_until([&] { return !sim.checkers.lock("a").newest().is_free(); }));
  for (const Server* server : servers) {
    sim.network.cut(call.process.host().index(), server->index(), Direction::to_server);
  }
  EXPECT_EQ(finish(call).error(), Errc::outcome_unknown);
  unreserve("key");
  for (const Server* server : servers) {
    sim.network.mend(call.process.host().index(), server->index(), Direction::to_server);
  }
  advance(1min);
  EXPECT_TRUE(record().is_free());
  EXPECT_TRUE(record().reservations.empty());
}

TEST_F(LostReply, ARepeatedForcedUnreserveSparesTheNextReservation) {
  reserve({.key = "old"});
  ReserveCall& next = start_reserve({.key = "next"});
  advance(1s);
  Process& operator_process = new_client();
  std::optional<Result<std::vector<LockReservation>>> ended;
  start_detached<std::vector<LockReservation>>(
      operator_process.lease_source().engine,
      [](Engine& on, auto done) { return start_unreserve(on, "a", std::nullopt, std::move(done)); },
      [&ended](auto result) { ended = std::move(result); });
  ASSERT_TRUE(advance_until([&] {
    return std::ranges::any_of(servers, [](const Server* server) {
      return server->disk().record("a").value().value->reservations.empty();
    });
  }));
  for (const Server* server : servers) {
    sim.network.cut(operator_process.host().index(), server->index(), Direction::to_client);
  }
  EXPECT_TRUE(finish(next).has_succeeded());
  for (const Server* server : servers) {
    sim.network.mend(operator_process.host().index(), server->index(), Direction::to_client);
  }
  ASSERT_TRUE(advance_until([&] { return ended.has_value(); }, 1min));
  ASSERT_TRUE(*ended);
  EXPECT_EQ((*ended)->at(0).key, "old");
  EXPECT_EQ(record().reservations.at(0).key, "next");
}

TEST_F(Reserved, TheNextJobTakesOverFromACrashedJobAndSeesItAsItsPredecessor) {
  reserve({.key = "key"});
  LeaseRequest& crashed = hold(with_key);
  const std::uint64_t token = crashed.lease->token();
  LeaseRequest& outsider = *add_waiters(1).front();
  crashed.process.kill();
  advance(1min);
  reserve({.key = "key"});

  LeaseOptions fencing = with_key;
  fencing.fences = true;
  const auto previous = hold(fencing).lease->previous();
  EXPECT_EQ(previous ? previous->token : 0, token);
  EXPECT_FALSE(outsider.took);
}

TEST_F(Reserved, ReserveKeepsACrashedHolderOnRecordForTheFirstJob) {
  LeaseRequest& crashed = hold({.name = "a", .timeout = 5s});
  const std::uint64_t token = crashed.lease->token();
  crashed.process.kill();
  reserve({.key = "key"});

  LeaseOptions fencing = with_key;
  fencing.fences = true;
  const auto previous = hold(fencing).lease->previous();
  EXPECT_EQ(previous ? previous->token : 0, token);
}

TEST_F(Reserved, ATryWaitsOutADeadHolderOnlyIfItHasTheKey) {
  reserve({.key = "key"});
  hold(with_key).process.kill();
  advance(1min);

  LeaseRequest& outsider = attempt({.name = "a", .try_once = true});
  EXPECT_EQ(outsider.error, Errc::held_by_other);
  EXPECT_THAT(outsider.why, HasSubstr("reserved"));
  EXPECT_THAT(outsider.took.value_or(1h), IsBetween(0ms, 100ms));
  EXPECT_EQ(finish(start_reserve({.key = "other", .try_once = true}), 100ms).error(),
            Errc::held_by_other);

  LeaseOptions single = with_key;
  single.try_once = true;
  EXPECT_THAT(hold(single).took.value_or(1h), IsBetween(5s, 7s));
}

TEST_F(Reserved, AnOutsidersReplaceStopsTheJobOnlyAfterTheReservationHasEnded) {
  reserve({.key = "key"});
  bool is_asked = false;
  hold(with_key, {.replaceable = true, .on_wanted = [&](const Wanted&) { is_asked = true; }});
  LeaseRequest& outsider = request(new_client(), {.name = "a"}, {.replace = true});
  advance(1min);
  EXPECT_FALSE(is_asked);
  EXPECT_FALSE(outsider.took);
  unreserve("key");
  EXPECT_TRUE(advance_until([&] { return is_asked; }, 5s));
}

TEST_F(Reserved, AFreezeStopsTheKeyAndOutlastsTheReservation) {
  reserve({.key = "key"});
  ASSERT_TRUE(amend("a", PutOnHold{"maintenance"}));
  LeaseRequest& job = request(new_client(), with_key);
  advance(30s);
  unreserve("key");
  advance(30s);
  EXPECT_FALSE(job.took);
  ASSERT_TRUE(amend("a", LiftHold{}));
  EXPECT_TRUE(advance_until([&] { return job.lease != nullptr; }, 5s));
}

TEST_F(Reserved, AWaiterForAFrozenPermitPollsSlowlyAlthoughAnotherHolderIsDead) {
  const Sharing permit{Sharing::Mode::permits, 1, 3};
  hold({.name = "a", .timeout = 5s, .sharing = permit}).process.kill();
  ASSERT_TRUE(amend("a", PutOnHold{"maintenance"}));
  start_reserve({.key = "key", .sharing = permit});
  advance(10s);
  const std::uint64_t before = sim.counts.of(Seen::requests);
  advance(5s);
  EXPECT_LT(sim.counts.of(Seen::requests) - before, 300U);
}

using Latest = Reserved;

TEST_F(Latest, TheHolderFinishesAndOnlyTheNewestWaiterRuns) {
  bool is_asked = false;
  LeaseRequest& holder =
      hold({.name = "a"}, {.on_wanted = [&](const Wanted&) { is_asked = true; }, .latest = true});
  std::vector<LeaseRequest*> runs;
  while (runs.size() < 12) {
    runs.push_back(&request(new_client(), {.name = "a"}, {.latest = true}));
    advance(1s);
  }
  advance(10s);
  EXPECT_FALSE(is_asked);
  ASSERT_TRUE(holder.lease->release(1s));
  EXPECT_TRUE(advance_until([&] { return runs.back()->lease != nullptr; }, 100ms));
  runs.pop_back();
  for (const LeaseRequest* older : runs) {
    EXPECT_EQ(older->error, Errc::superseded);
  }
}

class RequestCounts : public Reserved {
 protected:
  // Returns the requests that each server has received since the previous call.
  std::uint64_t requests() {
    advance(100ms);
    const std::uint64_t all = sim.counts.of(Seen::requests);
    return (all - std::exchange(counted_, all) + servers.size() - 1) / servers.size();
  }

 private:
  std::uint64_t counted_ = 0;
};

TEST_F(RequestCounts, AHoldThatStoresAValueSendsThree) {
  ASSERT_TRUE(is_free("a"));
  requests();
  LeaseRequest& holder = hold({.name = "a"});
  ASSERT_TRUE(holder.lease->set_value("v", 1s));
  ASSERT_TRUE(holder.lease->release(1s));
  EXPECT_EQ(requests(), 3U);
  EXPECT_EQ(record().data, "v");
}

TEST_F(RequestCounts, AReservationAndItsEndSendFive) {
  ASSERT_TRUE(is_free("a"));
  requests();
  ReserveCall& call = finish(start_reserve({.key = "key"}));
  ASSERT_TRUE(call.has_succeeded());
  EXPECT_EQ(requests(), 3U);
  const auto ended = command<std::vector<LockReservation>>(
      call.process.host(),
      [](Engine& on, auto done) { return start_unreserve(on, "a", "key", std::move(done)); });
  EXPECT_EQ(ended.value().size(), 1U);
  EXPECT_EQ(requests(), 2U);
}

using Outcomes = Reserved;

TEST_F(Outcomes, AnOutcomeAddsNoRequestToARelease) {
  for (const ServerType kind : {ServerType::native, ServerType::ssh}) {
    servers = start_group(3, kind);
    const auto requests_of_release = [&](const std::string& name, bool has_outcome) {
      LeaseRequest& job = hold({.name = name});
      advance(100ms);
      const std::uint64_t before = sim.counts.of(Seen::requests);
      if (has_outcome) {
        job.lease->note_outcome({.succeeded = true, .host = "web1"});
      }
      EXPECT_TRUE(job.lease->release(1s));
      const std::uint64_t sent = sim.counts.of(Seen::requests) - before;
      job.process.exit();
      return sent;
    };
    const std::uint64_t plain = requests_of_release("b", false);
    EXPECT_EQ(requests_of_release("a", true), plain);
    EXPECT_TRUE(record().last_run);
  }
}

TEST_F(Outcomes, AnEvictedHolderStoresNoOutcome) {
  LeaseRequest& paused = hold({.name = "a", .timeout = 5s});
  paused.lease->note_outcome({.succeeded = true, .host = "web1"});
  advance(10ms);
  paused.process.pause();
  ASSERT_TRUE(hold({.name = "a"}).lease->release(1s));
  paused.process.resume();
  static_cast<void>(paused.lease->release(5s));
  EXPECT_FALSE(record().last_run);
}

}  // namespace
}  // namespace dexlock::sim::reservation_test
