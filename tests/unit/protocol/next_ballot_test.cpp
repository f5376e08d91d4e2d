#include "protocol/session/next_ballot.hpp"

#include "phase_fixture.hpp"

namespace dexlock::next_ballot_test {
namespace {

using NextBallotTest = PhaseTest;

TEST_F(NextBallotTest, APromiseCanBeTakenOnlyOnce) {
  NextBallot next;
  next.keep(Sticky{kBallot, grant()});
  EXPECT_TRUE(next.take(PromiseUse::own));
  EXPECT_FALSE(next.take(PromiseUse::own));
}

TEST_F(NextBallotTest, AProposalThatCannotUseThePromiseDiscardsIt) {
  for (const PromiseUse use : {PromiseUse::none, PromiseUse::own}) {
    NextBallot next;
    next.restore(Sticky{kBallot, grant()});
    EXPECT_NE(next.for_plain_release(FencingToken{1}), nullptr);
    EXPECT_EQ(next.for_plain_release(FencingToken{2}), nullptr);
    EXPECT_FALSE(next.take(use));
    EXPECT_FALSE(next.take(PromiseUse::restored));
  }
}

}  // namespace
}  // namespace dexlock::next_ballot_test
