// The rules of the compare-and-swap backend, in orders of events that random runs rarely reach.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "client/backends/cas/rules/cas_acceptor.hpp"
#include "client/backends/cas/rules/moved_mark.hpp"
#include "client/backends/cas/rules/recovery.hpp"
#include "protocol/record/job_client.hpp"
#include "protocol/record/stand_in.hpp"

namespace dexlock::cas_rules_test {
namespace {

using namespace std::chrono_literals;

const CasRoot kFirst{.incarnation = "i", .lineage = {1}, .longest = 60s};
const Terms kTerms{.lease = 30s, .stop = 5s, .claim = 3s};

Ballot ballot(std::uint32_t round, std::uint32_t proposer) { return {1, round, {proposer, 1}, 0}; }

Record held(std::uint64_t token, const std::string& client) {
  Record record{.count = token, .op = {client}};
  record.holders.push_back(
      {.token = {token}, .client = {client}, .op = {client}, .terms = kTerms, .who = client});
  return record;
}

GrantId grant_in(const StoredLock& lock) {
  const Holder& holder = lock.durable.value->holders.at(0);
  return {holder.token, holder.op};
}

class CasRules : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_EQ(verdict(Prepare{.ballot = ballot(1, 1)}), Verdict::promise);
    ASSERT_EQ(verdict(Accept{ballot(1, 1), held(7, "ann"), ballot(2, 1)}), Verdict::accepted);
  }

  Reply serve(const Request& request) {
    CasAcceptor::Effects effects;
    return acceptor.serve(lock, request, {.mailbox = "box", .max_timeout = 60s}, effects);
  }
  Verdict verdict(const Request& request) { return std::get<Answer>(serve(request)).verdict; }

  CasAcceptor acceptor;
  StoredLock lock = lock_without_key(kFirst, {}, "entry");
};

TEST_F(CasRules, TheWriteThatFinishesAJobRemovesItsWaiters) {
  const auto post = [this](const std::string& client, const std::string& key) {
    serve(Post{.ticket = {.number = 1, .claim = {job_client({client}, key)}, .terms = kTerms}});
  };
  post("bob", "today");
  post("cat", "tomorrow");
  ASSERT_EQ(lock.queue.size(), 2U);
  Record finished{.count = 7, .op = {"end"}};
  finished.done.push_back({.key = "today", .token = {7}});
  ASSERT_EQ(verdict(Accept{ballot(2, 1), finished}), Verdict::accepted);
  post("dan", "today");
  ASSERT_EQ(lock.queue.size(), 1U);
  EXPECT_EQ(lock.queue.front().ticket.claim.client, job_client({"cat"}, "tomorrow"));
}

TEST_F(CasRules, AHeartbeatAfterThePromiseDefeatsAnEviction) {
  const Prepare evict{.ballot = ballot(5, 2),
                      .intent = Intent::evict,
                      .victim = {7},
                      .boots = {shown_state(lock).boot}};
  ASSERT_EQ(verdict(evict), Verdict::promise);
  const StoredLock silent = lock;
  EXPECT_EQ(verdict(Heartbeat{{7}, 1, ballot(1, 1)}), Verdict::beating);
  EXPECT_EQ(verdict(Accept{evict.ballot, held(8, "bob"), std::nullopt}), Verdict::low);
  lock = silent;
  EXPECT_EQ(verdict(Accept{evict.ballot, held(8, "bob"), std::nullopt}), Verdict::accepted);
}

TEST_F(CasRules, APiggybackedPromiseCarriesNoValueFromALostRecord) {
  const Record lower{.count = 3, .op = {"release"}};
  EXPECT_EQ(verdict(Accept{ballot(2, 1), lower, std::nullopt}), Verdict::low);
  EXPECT_EQ(verdict(Accept{ballot(2, 1), held(7, "bob"), std::nullopt}), Verdict::low);
  EXPECT_EQ(verdict(Accept{ballot(2, 1), held(8, "bob"), std::nullopt}), Verdict::accepted);
}

TEST_F(CasRules, AForgottenPromiseIsNotMistakenForAPiggybackedOne) {
  const Accept stale{.ballot = ballot(6, 2), .value = held(9, "bob"), .basis = ballot(1, 1)};
  ASSERT_EQ(verdict(Prepare{.ballot = stale.ballot}), Verdict::promise);
  acceptor = {};
  ASSERT_EQ(verdict(Prepare{.ballot = ballot(5, 1)}), Verdict::promise);
  ASSERT_EQ(verdict(Accept{ballot(5, 1), held(8, "bob"), stale.ballot}), Verdict::accepted);
  EXPECT_EQ(verdict(stale), Verdict::low);
}

TEST_F(CasRules, WritingTheSameRecordAgainIsNeitherActivityNorNews) {
  lock.active_at = 5s;
  const StoredLock before = lock;
  ASSERT_EQ(verdict(Accept{ballot(2, 1), held(7, "ann"), std::nullopt}), Verdict::accepted);
  EXPECT_EQ(lock.active_at, 5s);
  EXPECT_FALSE(is_news(before, lock));
}

// Twelve waiters are queued behind a holder. Each has its number as its name and its mailbox.
class CasNotifications : public ::testing::Test {
 protected:
  CasNotifications() {
    before.durable.value = held(7, "ann");
    for (std::uint32_t number = 1; number <= 12; ++number) {
      const std::string name = std::to_string(number);
      before.queue.push_back({{.number = number, .claim = {{name}}, .terms = kTerms}, name});
    }
  }

  std::set<std::string> notified(const std::vector<std::string>& successors, Record next = {}) {
    StoredLock after = before;
    for (const std::string& name : successors) {
      next.holders.push_back(held(8 + next.holders.size(), name).holders.front());
      next.holders.back().ticket.emplace();
      next.holders.back().mode = mode;
      std::erase_if(after.queue, [&](const auto& queued) { return queued.mailbox == name; });
    }
    after.durable.value = next;
    const auto mailboxes = mailboxes_to_notify(before, after);
    return {mailboxes.begin(), mailboxes.end()};
  }

  using Names = std::set<std::string>;
  StoredLock before;
  Mode mode = Mode::exclusive;
};

TEST_F(CasNotifications, AHandoverWakesTheSuccessorsAndThoseThatEnterTheHead) {
  EXPECT_EQ(notified({"1"}), (Names{"1", "9"}));
  EXPECT_EQ(notified({"3"}), (Names{"3", "9"}));
  mode = Mode::shared;
  EXPECT_EQ(notified({"1", "2", "3"}), (Names{"1", "2", "3", "4", "9", "10", "11"}));
}

TEST_F(CasNotifications, AnyOtherChangeWakesTheWholeHead) {
  EXPECT_EQ(notified({}).size(), kQueueHead);
  Record finished;
  finished.done.push_back({.key = "today", .token = {7}});
  EXPECT_EQ(notified({"1"}, finished).size(), kQueueHead + 1);
  EXPECT_TRUE(mailboxes_to_notify(before, before).empty());
}

TEST_F(CasRules, AWaiterBeyondAFullQueueGetsNoTicket) {
  for (std::uint32_t number = 1; number <= kCasQueueMax + 1; ++number) {
    const Ticket ticket{.number = number, .claim = {{std::to_string(number)}}, .terms = kTerms};
    ASSERT_EQ(verdict(Post{ticket}), Verdict::state);
  }
  EXPECT_EQ(lock.queue.size(), kCasQueueMax);
  EXPECT_EQ(lock.queue.back().ticket.number, kCasQueueMax);
}

TEST_F(CasRules, OnlyTheHeadOfTheQueueWritesItsRefreshes) {
  for (const std::uint32_t refresh : {1U, 2U}) {
    for (std::uint32_t number = 1; number <= kQueueHead + 1; ++number) {
      verdict(Post{{.number = number,
                    .claim = {{std::to_string(number)}},
                    .terms = kTerms,
                    .refresh = refresh}});
    }
  }
  EXPECT_EQ(lock.queue.at(kQueueHead - 1).ticket.refresh, 2U);
  EXPECT_EQ(lock.queue.at(kQueueHead).ticket.refresh, 1U);
}

TEST_F(CasRules, AnExpiredTicketTakesTheSleepersOfItsProcessWithIt) {
  const auto post = [&](const std::string& mailbox, std::uint32_t number, bool remove) {
    CasAcceptor::Effects effects;
    const Ticket ticket{.number = number, .claim = {{std::to_string(number)}}, .terms = kTerms};
    const Reply reply = acceptor.serve(lock, Post{.ticket = ticket, .remove = remove},
                                       {.mailbox = mailbox}, effects);
    ASSERT_TRUE(std::holds_alternative<Answer>(reply));
  };
  for (std::uint32_t number = 1; number <= 100; ++number) {
    post(number % 20 == 0 ? "alive" : "dead", number, false);
  }
  post("dead", 1, true);  // A process that withdraws one request keeps its others.
  EXPECT_EQ(lock.queue.size(), 99U);
  post("alive", 2, true);
  EXPECT_EQ(lock.queue.size(), kQueueHead + 5);
  post("dead", 50, false);  // The process was only paused, and returns to its place.
  EXPECT_EQ(lock.queue.at(kQueueHead + 2).ticket.number, 50U);
}

TEST_F(CasRules, ALeaseAboveMaxTimeoutIsRefusedWithTheRemedy) {
  const Reply reply = serve(Post{{.claim = {{"bob"}}, .terms = {.lease = 60s, .stop = 1s}}});
  EXPECT_TRUE(std::get<Fault>(reply).text.contains("max_timeout=61s"));
  EXPECT_TRUE(lock.queue.empty());
}

TEST_F(CasRules, AWriteInTheOldGenerationRestartsTheObservationOfTheStandIn) {
  const CasRoot root = after_restore(kFirst, 0);
  const GrantId before = grant_in(lock_in(root, lock));
  ++lock.serial;
  EXPECT_NE(grant_in(lock_in(root, lock)), before);
}

TEST_F(CasRules, AListedHolderIsWaitedForEvenInASettledGeneration) {
  CasRoot root = after_restore(kFirst, 0);
  EXPECT_EQ(span_of(lock_in(root, lock).durable.value->holders.at(0).terms), 60s);
  root.settled = true;
  EXPECT_EQ(span_of(lock_in(root, lock).durable.value->holders.at(0).terms), 35s);
}

TEST_F(CasRules, OnlyAStandInOfThePresentGenerationSettlesIt) {
  CasRoot root = after_restore(kFirst, 0);
  const Holder stand_in = lock_in(root, lock).durable.value->holders.at(0);
  EXPECT_TRUE(outlasts_earlier_generations(root, stand_in));
  root.generation = 21;
  EXPECT_FALSE(outlasts_earlier_generations(root, stand_in));
}

TEST_F(CasRules, TokensAfterARestoreAreAboveTheGivenOne) {
  for (const std::uint64_t above : {std::uint64_t{0}, kGenerationGap, kTokenCountMax / 2}) {
    const CasRoot root = after_restore(after_restore(kFirst, above), above);
    EXPECT_GT(lock_in(root, lock).durable.value->count, above);
    EXPECT_GT(lock_without_key(root, shard_in(root, {}), "new").durable.value->count, above);
    EXPECT_LT(lock_in(root, lock).durable.value->count, above + 3 * kGenerationGap);
  }
  EXPECT_EQ(count_in({.generation = kGenerationMax}, 1, 0), kTokenCountMax);
  EXPECT_LT(count_in({.generation = kGenerationMax - 1}, 1, 0), kTokenCountMax);
}

TEST_F(CasRules, ARestorePassesTheTokensOfAnyEpoch) {
  for (const FencingToken above :
       {make_token(Epoch{2048}, 3 * kGenerationGap), make_token(Epoch{3}, kTokenCountMax),
        FencingToken{kTokenCountMax}}) {
    const CasRoot root = after_restore(with_epoch(kFirst, Epoch{3}), above.value);
    EXPECT_GT(grant_in(lock_in(root, lock)).token, above);
    EXPECT_GT(grant_in(lock_without_key(root, shard_in(root, {}), "new")).token, above);
    EXPECT_LT(root.generation, 6U);
  }
}

TEST_F(CasRules, TheDeclarationCoversOnlyALaterTimelineOfTheSameDatabase) {
  CasRoot declared = kFirst;
  declared.lossless = true;
  const CasRoot promoted = root_for(declared, {.timeline = 3});
  EXPECT_EQ(grant_in(lock_in(promoted, lock)), grant_in(lock));
  EXPECT_GT(lock_in(promoted, lock).durable.value->count, 2 * kGenerationGap);
  const CasRoot restored = after_restore(promoted, 0);
  for (const CasRoot& root :
       {root_for(promoted, {.timeline = 2}), root_for(promoted, {.timeline = 4, .system = "other"}),
        restored, root_for(restored, {.timeline = 4})}) {
    EXPECT_TRUE(
        outlasts_earlier_generations(root, lock_in(root, lock).durable.value->holders.at(0)));
  }
}

CasRoot after_promotion(CasRoot root) {
  root = root_for(root, {.timeline = root.lineage.timeline + 1});
  root.ancestry = {.promoted_since = 1, .waited = root.generation};
  return root;
}

CasRoot settled(CasRoot root) {
  root.settled = true;
  return root;
}

TEST_F(CasRules, OnlyTheSameGrantResumesAfterAPromotion) {
  const OwnGrant own{grant_in(lock), {"ann"}};
  const StoredLock before = lock;
  lock = lock_in(after_promotion(kFirst), before);
  const auto beat = [this](const OwnGrant& sender) {
    return verdict(Heartbeat{{7}, 1, ballot(1, 1), sender});
  };
  EXPECT_EQ(beat({}), Verdict::gone);
  EXPECT_EQ(beat({{{7}, {"longer"}}, {"ann"}}), Verdict::gone);
  EXPECT_EQ(beat(own), Verdict::beating);
  EXPECT_TRUE(has_stand_in(lock.durable.value));

  lock = lock_in(after_restore(kFirst, 0), before);
  EXPECT_EQ(beat(own), Verdict::gone);
  const CasRoot once = after_promotion(kFirst);
  lock = lock_in(after_promotion(once), lock_in(once, before));
  EXPECT_EQ(beat(own), Verdict::beating);
}

TEST_F(CasRules, TheEndOfTheWaitKeepsOnlyTheHoldersThatHaveResumed) {
  for (const Mode mode : {Mode::shared, Mode::semaphore}) {
    Record record = held(7, "ann");
    record.holders.push_back(held(++record.count, "bob").holders.front());
    record.capacity = mode == Mode::shared ? 1 : 5;
    for (Holder& holder : record.holders) {
      holder.mode = mode;
      holder.weight = mode == Mode::shared ? 1 : 2;
    }
    StoredLock before = lock;
    before.durable.value = record;
    const CasRoot root = after_promotion(kFirst);
    StoredLock converted = lock_in(root, before);
    ASSERT_TRUE(resume_holder(converted, {grant_in(before), {"ann"}}));
    converted = parse_stored_lock(stored_lock_text(converted)).value();
    EXPECT_TRUE(is_blocked_by_stand_in(converted.durable.value));
    EXPECT_FALSE(compatible(converted.durable.value, {{"cat"}, mode, 1, record.capacity}));

    const Record after = lock_in(settled(root), converted).durable.value;
    record.holders.front().terms.claim = {};  // Only a handover needs it.
    EXPECT_EQ(after.holders, std::vector{record.holders.front()});
    EXPECT_EQ(after.capacity, record.capacity);
    EXPECT_EQ(after.last.value().who, "bob");
  }
}

TEST_F(CasRules, AFailoverKeepsTheTimeOfTheLastUse) {
  lock.active_at = 5s;
  for (const CasRoot& root : {after_promotion(kFirst), after_restore(kFirst, 0)}) {
    EXPECT_EQ(lock_in(settled(root), lock_in(root, lock)).active_at, 5s);
  }
}

TEST(CasRegistry, ADeletedLockOutlastsTheWaitOnlyByItsOwnSpan) {
  const CasRoot root = after_promotion(kFirst);
  const RegistryShard shard = shard_in(root, {.entries = {{"deleted", {1006, 35s}}}});
  const auto after_the_wait = [&](const std::string& entry) -> Record {
    return lock_in(settled(root), lock_without_key(root, shard, entry)).durable.value;
  };
  EXPECT_TRUE(after_the_wait("new").is_free());
  EXPECT_EQ(span_of(after_the_wait("deleted").holders.at(0).terms), 35s);
}

TEST_F(CasRules, OnlyAChangeRegistersAfterARaisedEpoch) {
  lock.registered = {1007, 35s};
  lock = lock_in(with_epoch(kFirst, Epoch{2}), lock);
  EXPECT_FALSE(missing_bounds(lock));
  StoredLock rewritten = lock;
  rewritten.durable.accepted.round = 1;
  EXPECT_TRUE(missing_bounds(rewritten));
  lock.durable.value = held(lock.durable.value->count + 1, "bob");
  EXPECT_TRUE(missing_bounds(lock));
}

TEST(CasRegistry, AMovedMarkNamesItsGroupAndSurvivesALateRegistration) {
  RegistryShard shard;
  EXPECT_TRUE(set_moved_mark(shard, "one", {GateState::moved, "to group aa: host1"}));
  EXPECT_TRUE(set_moved_mark(shard, "two", {GateState::moved, "to group bb"}));
  register_lock(shard, "one", {1006, 35s});
  clear_moved_mark(shard, "two", 35s);
  shard = parse_shard(shard_text(shard)).value();
  EXPECT_EQ(lock_without_key(kFirst, shard, "one").durable.value->gate,
            (Gate{GateState::moved, "to group aa"}));
  EXPECT_FALSE(moved_gate(shard, "two"));
  EXPECT_EQ(shard.entries.size(), 3U);
}

TEST(CasRegistry, AFullShardStillMarksAMovedLock) {
  RegistryShard shard;
  while (shard.entries.size() < kShardEntriesMax) {
    register_lock(shard, std::to_string(shard.entries.size()), {});
  }
  set_moved_mark(shard, "7", {GateState::moved, "to group aa"});
  EXPECT_EQ(shard.entries.size(), kShardEntriesMax);
  EXPECT_TRUE(moved_gate(shard, "7"));
}

// A client may save its observation of a stand-in, and look again much later.
TEST(CasRegistry, ADeletionAfterEachRegistrationGivesAnotherStandIn) {
  const LockBounds bounds{1006, 35s};
  RegistryShard shard;
  register_lock(shard, "entry", bounds);
  const GrantId first = grant_in(lock_without_key(kFirst, shard, "entry"));
  register_lock(shard, "entry", bounds);
  const GrantId second = grant_in(lock_without_key(kFirst, shard, "entry"));
  unregister_lock(shard, "entry", 5);
  EXPECT_TRUE(lock_without_key(kFirst, shard, "entry").durable.value->is_free());
  register_lock(shard, "entry", bounds);
  EXPECT_LT(first.token, second.token);
  EXPECT_LT(second.token, grant_in(lock_without_key(kFirst, shard, "entry")).token);
}

// Another client may create the record from an older floor. A host that had saved the stand-in's
// token would then report that the store was rolled back.
TEST(CasRegistry, AStandInWithoutAKeyIsAtBallotZero) {
  const RegistryShard shard{.floor = 2000, .entries = {{"entry", {1006, 35s}}}};
  const StoredLock lock = lock_without_key(kFirst, shard, "entry");
  EXPECT_EQ(grant_in(lock).token, FencingToken{2001});
  EXPECT_EQ(lock.durable.accepted, zero_ballot(Epoch{1}));
  EXPECT_EQ(lock_in(after_restore(kFirst, 0), lock).durable.accepted, zero_ballot(Epoch{1}));
}

}  // namespace
}  // namespace dexlock::cas_rules_test
