#include "protocol/paxos/single_acceptor.hpp"

#include <gtest/gtest.h>

#include "protocol/record/record.hpp"

namespace dexlock::single_acceptor_test {
namespace {

constexpr std::uint32_t kAnn = 1;
constexpr std::uint32_t kBob = 2;

Ballot ballot(std::uint64_t round, std::uint32_t proposer) { return {1, round, {proposer, 0}, 0}; }

Record held(std::uint64_t token) {
  Record record{.count = token, .op = {"op"}};
  record.holders.push_back({.token = {token}, .client = {"client"}, .op = {"op"}});
  return record;
}

class SingleAcceptorTest : public ::testing::Test {
 protected:
  // Serves a request as a store does, which keeps the new state only if the step changed it.
  Verdict serve(SingleAcceptor& connection, const Request& request) {
    Durable next = stored;
    const Step step = connection.apply(next, soft, boot, request, version);
    if (step.durable_changed) {
      stored = next;
      ++writes;
    } else if (step.verdict != Verdict::promise) {
      EXPECT_EQ(next, stored);
    }
    return step.verdict;
  }
  Verdict serve(const Request& request) { return serve(acceptor, request); }

  // Returns the Accept that a proposer sends after this Prepare.
  Accept prepared(const Prepare& prepare, std::uint64_t token = 9) {
    EXPECT_EQ(serve(prepare), Verdict::promise);
    return {.ballot = prepare.ballot, .value = held(token), .basis = stored.accepted};
  }

  // Another connection stores a value, together with a promise for Ann's ballot in round 3.
  void hand_over_to_ann() {
    SingleAcceptor other;
    ASSERT_EQ(serve(other, Prepare{.ballot = ballot(2, kBob)}), Verdict::promise);
    ASSERT_EQ(serve(other, Accept{ballot(2, kBob), held(1), ballot(3, kAnn)}), Verdict::accepted);
  }

  SingleAcceptor acceptor;
  Durable stored = absent_record(Epoch{1});
  SoftState soft;
  BootId boot{"boot"};
  SingleAcceptor::Version version;
  int writes = 0;
};

TEST_F(SingleAcceptorTest, AChangeTakesOneWriteAndARepeatTakesNone) {
  Accept accept = prepared({.ballot = ballot(1, kAnn)});
  EXPECT_EQ(serve(accept), Verdict::accepted);
  EXPECT_EQ(serve(accept), Verdict::accepted);
  accept.value = held(2);
  EXPECT_EQ(serve(accept), Verdict::two_values);
  EXPECT_EQ(writes, 1);
}

TEST_F(SingleAcceptorTest, RefusesAValueWithoutAPromise) {
  EXPECT_EQ(serve(Accept{.ballot = ballot(1, kAnn), .value = held(1)}), Verdict::low);
}

TEST_F(SingleAcceptorTest, TheFirstOfTwoValuesWinsEvenAtTheLowerBallot) {
  const Accept ann = prepared({.ballot = ballot(1, kAnn)});
  Accept bob = prepared({.ballot = ballot(5, kBob)});
  EXPECT_EQ(serve(ann), Verdict::accepted);
  EXPECT_EQ(serve(bob), Verdict::low);
  bob.basis.reset();
  EXPECT_EQ(serve(bob), Verdict::low);
}

TEST_F(SingleAcceptorTest, AcceptsAValueOnAPiggybackedPromise) {
  hand_over_to_ann();
  EXPECT_EQ(serve(Accept{.ballot = ballot(3, kAnn), .value = held(2)}), Verdict::accepted);
}

TEST_F(SingleAcceptorTest, AForgottenPromiseIsNotMistakenForAPiggybackedOne) {
  const Accept stale = prepared({.ballot = ballot(3, kAnn)});
  hand_over_to_ann();
  EXPECT_EQ(serve(stale), Verdict::low);
  acceptor = {};
  EXPECT_EQ(serve(stale), Verdict::low);
}

TEST_F(SingleAcceptorTest, ARepeatedPrepareDoesNotMoveAValueToANewerRecord) {
  const Accept stale = prepared({.ballot = ballot(4, kAnn)});
  hand_over_to_ann();
  EXPECT_EQ(serve(Prepare{.ballot = stale.ballot}), Verdict::promise);
  EXPECT_EQ(serve(stale), Verdict::low);
}

TEST_F(SingleAcceptorTest, ALaterPrepareEndsItsProposersEarlierPromises) {
  hand_over_to_ann();
  const Accept earlier = prepared({.ballot = ballot(4, kAnn)});
  const Accept later = prepared({.ballot = ballot(5, kAnn)});
  EXPECT_EQ(serve(Accept{.ballot = ballot(3, kAnn), .value = held(2)}), Verdict::low);
  EXPECT_EQ(serve(earlier), Verdict::low);
  EXPECT_EQ(serve(later), Verdict::accepted);
}

TEST_F(SingleAcceptorTest, ALatePrepareLeavesTheHigherPromise) {
  const Accept accept = prepared({.ballot = ballot(3, kAnn)});
  EXPECT_EQ(serve(Prepare{.ballot = ballot(2, kAnn)}), Verdict::promise);
  EXPECT_EQ(acceptor.highest_promise_to(accept.ballot.proposer), accept.ballot);
  EXPECT_EQ(serve(accept), Verdict::accepted);
}

TEST_F(SingleAcceptorTest, AHeartbeatAfterThePromiseDefeatsAnEviction) {
  hand_over_to_ann();
  Prepare evict{.ballot = ballot(4, kBob), .intent = Intent::evict, .victim = {1}, .boots = {boot}};
  const Accept defeated = prepared(evict);
  EXPECT_EQ(acceptor.victim_of(defeated), FencingToken{1});
  EXPECT_EQ(serve(Heartbeat{{1}, 1, ballot(2, kBob)}), Verdict::beating);
  EXPECT_EQ(serve(defeated), Verdict::low);
  evict.ballot = ballot(5, kBob);
  evict.beat = 1;
  EXPECT_EQ(serve(prepared(evict)), Verdict::accepted);
}

TEST_F(SingleAcceptorTest, RefusesAValueAfterTheLockWasRecreated) {
  const Accept before_revision = prepared({.ballot = ballot(1, kAnn)});
  version.revision = 7;
  EXPECT_EQ(serve(before_revision), Verdict::low);
  const Accept before_floor = prepared({.ballot = ballot(2, kAnn)});
  version.floor.count = 9;
  EXPECT_EQ(serve(before_floor), Verdict::low);
}

TEST_F(SingleAcceptorTest, TheFloorDoesNotAffectALockWithARecord) {
  hand_over_to_ann();
  const Accept accept = prepared({.ballot = ballot(4, kBob)});
  version.floor = {.count = 9, .round = 9};
  EXPECT_EQ(serve(accept), Verdict::accepted);
}

TEST_F(SingleAcceptorTest, NoRoundIsTooFar) {
  EXPECT_EQ(serve(prepared({.ballot = ballot(3 * kRoundStepMax, kAnn)})), Verdict::accepted);
}

TEST_F(SingleAcceptorTest, ForgetsTheLowestPromiseWhenItIsFull) {
  const Accept first = prepared({.ballot = ballot(1, kAnn)});
  Accept last;
  for (std::uint32_t other = 0; other < SingleAcceptor::kPromisesMax; ++other) {
    last = prepared({.ballot = ballot(2, kBob + other)});
  }
  EXPECT_EQ(acceptor.promises().size(), SingleAcceptor::kPromisesMax);
  EXPECT_EQ(serve(first), Verdict::low);
  EXPECT_EQ(serve(last), Verdict::accepted);
}

}  // namespace
}  // namespace dexlock::single_acceptor_test
