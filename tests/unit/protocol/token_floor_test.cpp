#include "protocol/paxos/token_floor.hpp"

#include <gtest/gtest.h>

#include <string>

#include "protocol/paxos/acceptor.hpp"
#include "protocol/paxos/choose.hpp"
#include "protocol/record/record.hpp"
#include "protocol/wire/reply_line.hpp"
#include "protocol/wire/request_line.hpp"

namespace dexlock::token_floor_test {
namespace {

constexpr TokenFloor kFloor{.count = 500, .round = 9};

Ballot at(std::uint64_t round) { return Ballot{1, round, {1, 7}, 0}; }

Verdict ask(Durable& durable, const Request& request, const TokenFloor& floor = kFloor) {
  SoftState soft;
  return apply(durable, soft, BootId{"boot"}, request, floor).verdict;
}

State released() {
  return {.promised = at(9), .accepted = at(8), .value = Record{.count = 500, .op = {"op"}}};
}

TEST(TokenFloor, AnAbsentRecordRefusesEverythingUpToTheFloor) {
  Durable durable = absent_record(Epoch{1}, kFloor);
  EXPECT_EQ(ask(durable, Prepare{.ballot = at(9)}), Verdict::low);
  EXPECT_EQ(ask(durable, Accept{.ballot = at(9), .value = released().value}), Verdict::low);
  EXPECT_EQ(ask(durable, Fast{.asker = {.claim = {.client = {"c"}}}, .op = {"op"}}), Verdict::low);
  EXPECT_FALSE(durable.value);
}

TEST(TokenFloor, APromiseReportsTheCountAtBallotZero) {
  Durable durable = absent_record(Epoch{1}, kFloor);
  EXPECT_EQ(ask(durable, Prepare{.ballot = at(10)}), Verdict::promise);
  EXPECT_EQ(durable.value->count, 500U);
  EXPECT_EQ(durable.accepted, zero_ballot(Epoch{1}));
  const State pruned = state_of(durable, {}, BootId{"boot"});
  EXPECT_EQ(choose({State{}, pruned}, 3).count, 500U);
  State used = released();
  used.value.edit().count = 3;
  EXPECT_EQ(choose({pruned, used}, 3).count, 3U) << "a server that missed a lock has no say";
}

TEST(TokenFloor, AnOldRecordAcceptsTheRoundsThatTheFloorDemandsElsewhere) {
  constexpr TokenFloor kHigh{.count = 1, .round = 1'000'000};
  Durable durable = absent_record(Epoch{1});
  EXPECT_EQ(ask(durable, Prepare{.ballot = at(kHigh.round + kRoundStepMax + 1)}, kHigh),
            Verdict::far);
  EXPECT_EQ(ask(durable, Prepare{.ballot = at(kHigh.round + kRoundStepMax)}, kHigh),
            Verdict::promise);
  EXPECT_LT(next_floor({}, kHigh).round, kFloorRoundStep);
}

TEST(TokenFloor, OnlyAnUnchangedRecordBelowTheFloorMayBeRemoved) {
  EXPECT_TRUE(may_remove(released(), kFloor, at(8)));
  EXPECT_FALSE(may_remove(released(), kFloor, at(7)));
  EXPECT_FALSE(may_remove(released(), {.count = 499, .round = 9}, at(8)));
  EXPECT_FALSE(may_remove(released(), {.count = 500, .round = 8}, at(8)));
  State awaited = released();
  awaited.tickets.emplace_back();
  EXPECT_FALSE(may_remove(awaited, kFloor, at(8)));
  State unfenced = released();
  unfenced.value.edit().last = Departed{.token = {500}, .client = {"c"}, .how = EndKind::expired};
  EXPECT_FALSE(may_remove(unfenced, kFloor, at(8)));
}

TEST(TokenFloor, EveryStepHasOneText) {
  for (const std::string step : {"floor", "raise 500 9", "idle a b/c", "compact", "drop-sealed",
                                 "remove a 1.8.1.7.0 b 1.2.3.4.0"}) {
    const std::string line = "1 prune g.i.e1 " + step;
    const auto request = parse_request_line(line);
    ASSERT_TRUE(request) << line;
    EXPECT_EQ(request_line(*request), line);
  }
  for (const std::string step : {"", "raise 1 0", "raise 1 2000000000", "remove a", "idle /x"}) {
    EXPECT_FALSE(parse_request_line("1 prune g.i.e1 " + step)) << step;
  }
  for (const std::string line : {"1 pruned 500 9 -", "1 pruned 0 0 1,0,77"}) {
    const auto reply = parse_reply_line(line);
    ASSERT_TRUE(reply) << line;
    EXPECT_EQ(reply_line(*reply), line);
  }
}

TEST(TokenFloor, TheLargestBatchFitsIntoALine) {
  RemoveRecords step;
  step.locks.assign(kPruneBatchMax,
                    {std::string(200, 'x'), end_of_round(kEpochMax, kFloorMax.round)});
  const Where where{std::string(32, 'g'), std::string(32, 'i'), Epoch{kEpochMax}};
  EXPECT_TRUE(parse_request_line(request_line({1, PruneRequest{where, step}})));
}

}  // namespace
}  // namespace dexlock::token_floor_test
