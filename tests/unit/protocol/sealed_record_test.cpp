// What the members of the next epoch begin with.
#include "protocol/paxos/sealed_record.hpp"

#include <gtest/gtest.h>

#include "protocol/record/record.hpp"

namespace dexlock::sealed_record_test {
namespace {

constexpr Epoch kNext{2};

Record held_by(const std::string& name, std::uint64_t count) {
  Record record{.count = count, .op = {name}, .later_fields = {}};
  record.holders.push_back(Holder{.token = FencingToken{count},
                                  .client = {name},
                                  .op = {name},
                                  .terms = {},
                                  .ticket = std::nullopt,
                                  .who = "",
                                  .later_fields = {}});
  return record;
}

SealedRecord sealed(const Ballot& accepted, const Record& value) {
  return {
      "lock", Durable{.promised = accepted, .fence = {}, .accepted = accepted, .value = value}, {}};
}

SealedRecord absent(Epoch epoch = Epoch{1}) { return {"lock", absent_record(epoch), {}}; }

Ballot classic(std::uint32_t round) { return Ballot{1, round, {1, 1}, 0}; }

Ballot fast(std::uint32_t round) { return Ballot{1, round, {1, 1}, 1}; }

TEST(CarriedOver, TheNewestValueIsACopyOfItsBallot) {
  const SealedRecord next = carried_over(
      {sealed(classic(1), held_by("a", 1)), sealed(classic(3), held_by("b", 2))}, 3, kNext);
  EXPECT_EQ(next.name, "lock");
  EXPECT_EQ(next.durable.value, held_by("b", 2));
  EXPECT_EQ(next.durable.accepted, classic(3));
  EXPECT_EQ(next.durable.promised, zero_ballot(kNext));
  EXPECT_TRUE(next.durable.copied);
  EXPECT_FALSE(next.durable.open);
}

TEST(CarriedOver, WhatAMajorityDoesNotHaveIsAbsent) {
  EXPECT_EQ(carried_over({absent(), absent()}, 3, kNext).durable, absent_record(kNext));
}

// Of an epoch in which nothing was decided, some members have a copy of what was chosen nowhere.
TEST(CarriedOver, AbsentInAnEpochIsNewerThanACopyFromBefore) {
  SealedRecord copy = sealed(classic(7), held_by("a", 1));
  copy.durable.promised = zero_ballot(kNext);
  copy.durable.copied = true;
  EXPECT_EQ(carried_over({copy, absent(kNext)}, 3, Epoch{3}).durable, absent_record(Epoch{3}));
}

TEST(CarriedOver, TheHighestFenceGoesWithTheValue) {
  SealedRecord fenced = sealed(classic(1), held_by("a", 1));
  fenced.durable.promised = fenced.durable.fence = classic(5);
  EXPECT_EQ(carried_over({sealed(classic(1), held_by("a", 1)), fenced}, 3, kNext).durable.fence,
            classic(5));
}

TEST(CarriedOver, AFastBallotThatAllMayHaveVotedOnCounts) {
  const SealedRecord vote = sealed(fast(1), held_by("a", 1));
  EXPECT_EQ(carried_over({vote, vote}, 3, kNext).durable.value, held_by("a", 1));
}

TEST(CarriedOver, AFastVoteThatCannotBeChosenDoesNot) {
  const Record free{.op = {"free"}, .later_fields = {}};
  const SealedRecord next =
      carried_over({sealed(fast(1), held_by("a", 1)), sealed(classic(1), free)}, 3, kNext);
  EXPECT_EQ(next.durable.value, free);
}

TEST(CarriedOver, ANewLockWhoseFastVoteCannotBeChosenStaysAbsent) {
  Ballot first = zero_ballot(Epoch{1});
  first.fast = 1;
  const SealedRecord next = carried_over({sealed(first, held_by("a", 1)), absent()}, 3, kNext);
  EXPECT_EQ(next.durable, absent_record(kNext));
}

TEST(CarriedOver, NoMoreTicketsThanAServerTells) {
  std::vector<SealedRecord> read{absent(), absent()};
  for (std::uint32_t i = 0; i < 2 * kTicketsPerReplyMax; ++i) {
    read[i % 2].tickets.push_back(Ticket{.number = 1000 - i,
                                         .claim = {.client = {"c" + std::to_string(i)}},
                                         .terms = {},
                                         .proposer = {},
                                         .who = ""});
  }
  const std::vector<Ticket> kept = carried_over(read, 3, kNext).tickets;
  ASSERT_EQ(kept.size(), kTicketsPerReplyMax);
  EXPECT_EQ(kept.front().number, 1001 - 2 * kTicketsPerReplyMax) << "those who came first";
}

}  // namespace
}  // namespace dexlock::sealed_record_test
