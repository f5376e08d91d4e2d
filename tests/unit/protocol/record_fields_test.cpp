#include "protocol/record/record_fields.hpp"

#include <gtest/gtest.h>

#include <cstdint>
#include <string>

#include "protocol/record/agreement.hpp"
#include "protocol/record/migration.hpp"
#include "protocol/record/record_text.hpp"
#include "protocol/record/replacement.hpp"

namespace dexlock::record_fields_test {
namespace {

const Migration kAToB{.from = "a", .to = "b"};

// Each job also stores its key as the value, and leaves an outcome.
Record after_jobs(Record record, const std::string& prefix, int jobs) {
  for (int job = 1; job <= jobs; ++job) {
    const FencingToken token{++record.count};
    record.op = {"job"};
    record.data = prefix + std::to_string(job);
    record.data_token = token;
    record.last = Departed{.token = token, .client = {"client"}, .who = prefix};
    note_done(record, {DoneJob{.key = record.data, .token = token}});
  }
  note_outcome(record, {record.count}, {.host = prefix});
  return record;
}

Record with_order(const Record& record, std::uint64_t number) {
  return request_replacement(record, {.op = {"order" + std::to_string(number)}}, {.number = number},
                             Epoch{1}, false)
      .next.value();
}

Migration freeze_both(Record& from, Record& to, Migration migration) {
  to = arrive(to, migration, {"arrive"}).next.value();
  migration.id = arrival_id(to, migration).value();
  migration.target_op = to.op;
  from = leave(from, migration, {"leave"}).next.value();
  return migration;
}

void move_lock(Record& from, Record& to, Migration migration) {
  migration = freeze_both(from, to, migration);
  to = inherit(to, from, true, migration, {"copy"}).next.value();
  from = moved(from, from, migration, {"moved"}).next.value();
  to = open_arrived(to, migration, {.op = {"open"}}).next.value();
}

TEST(CarriedState, ALockReturnsExactlyAsItLeftTheOtherGroup) {
  Record a = with_order(after_jobs({}, "a", 300), 50);
  Record b;
  move_lock(a, b, kAToB);
  b = forget_done(after_jobs(b, "b", 40), "a300", {"reset"}).next.value();
  b.newer = {};
  b = with_order(b, 7);
  b.newer->token = {};
  b.reservations = {{.key = "pipeline"}};
  Record expected = b;
  move_lock(b, a, reversed(kAToB));
  expected.op = a.op;
  EXPECT_EQ(a, expected);
}

TEST(CarriedState, ARehearsalDisplacesNothing) {
  Record a = after_jobs({}, "real", 300);
  Record b = with_order(after_jobs({}, "trial", 400), 999);
  EXPECT_EQ(own_state_warnings("x", b, a).size(), 4U);
  move_lock(a, b, kAToB);
  EXPECT_EQ(b.count, 400U);
  EXPECT_EQ(b.data, "real300");
  EXPECT_EQ(b.last, a.last);
  EXPECT_EQ(b.last_run, a.last_run);
  EXPECT_TRUE(is_done(b, "real1"));
  EXPECT_TRUE(is_done(b, "trial400"));
  EXPECT_EQ(with_state_of(b, a), b);
}

TEST(CarriedState, AnUnusedNameErasesNothing) {
  Record a;
  Record b = after_jobs({}, "real", 30);
  Record expected = b;
  move_lock(a, b, kAToB);
  expected.op = b.op;
  EXPECT_EQ(b, expected);
}

TEST(CarriedState, AHolderThatMustBeFencedIsKeptFromEitherSide) {
  const Record released = after_jobs({}, "released", 2);
  Record expired = after_jobs({}, "expired", 1);
  expired.last->how = EndKind::expired;
  EXPECT_EQ(with_state_of(released, expired).last, expired.last);
  EXPECT_EQ(with_state_of(expired, released).last, expired.last);
}

TEST(CarriedState, ADeploymentThatWaitsForTheMoveKeepsItsOrderNumber) {
  Record a = with_order(after_jobs({}, "a", 1), 42);
  Record b;
  freeze_both(a, b, kAToB);
  b = with_order(b, 43);
  move_lock(a, b, kAToB);
  EXPECT_EQ(order_of(*b.newer)->number, 43U);
}

TEST(CarriedState, ASlowClientCannotFinishWithAnOutdatedCopy) {
  Record a = after_jobs({}, "a", 2);
  Record b;
  const Migration slow = freeze_both(a, b, kAToB);
  const Record outdated = a;
  b = inherit(b, a, true, slow, {"first"}).next.value();
  EXPECT_FALSE(forget_done(a, "a1", {"reset"}).next);
  a = forget_done(lift(a, {.op = {"lift"}}).next.value(), "a1", {"reset"}).next.value();
  const Migration quick = freeze_both(a, b, kAToB);
  EXPECT_FALSE(moved(a, outdated, slow, {"late"}).next);
  b = inherit(b, a, true, quick, {"second"}).next.value();
  EXPECT_FALSE(is_done(b, "a1"));
  EXPECT_FALSE(inherit(b, outdated, true, slow, {"late"}).next);
}

TEST(CarriedState, ALateRepetitionCopiesNothing) {
  Record a = after_jobs({}, "a", 1);
  Record b;
  move_lock(a, b, kAToB);
  b = after_jobs(b, "b", 1);
  move_lock(a, b, kAToB);
  EXPECT_EQ(b.data, "b1");
}

TEST(CarriedState, ALockDoesNotReturnFromAThirdGroup) {
  Record a = after_jobs({}, "a", 2);
  Record b;
  Record c;
  move_lock(a, b, kAToB);
  move_lock(b, c, {.from = "b", .to = "c"});
  EXPECT_FALSE(arrive(a, {.from = "c", .to = "a", .target_op = a.op}, {"arrive"}).next);
}

TEST(RecordFields, OnlyAnnotationsAndTheRunLogAllowPruning) {
  const auto can_prune = [](const std::string& fields) {
    return is_disposable(parse_record("1;n=7;o=a;" + fields).value());
  };
  EXPECT_TRUE(can_prune("again=1;lost=1:c:expired:;runs=x"));
  EXPECT_FALSE(can_prune("again=1;cron=x"));
  EXPECT_FALSE(can_prune("older=x"));
  EXPECT_FALSE(can_prune("unknown=1"));
}

}  // namespace
}  // namespace dexlock::record_fields_test
