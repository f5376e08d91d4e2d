#include "protocol/session/releasing.hpp"

#include "phase_fixture.hpp"

namespace dexlock::releasing_test {
namespace {

struct ReleasingTest : PhaseTest {
  phases::NextStep begin() { return phase.begin(step, attempts, contender, history, {}); }
  phases::NextStep on(const Outcome& outcome) {
    return phase.on_outcome(step, attempts, contender, history, outcome);
  }

  phases::Releasing phase;
};

TEST_F(ReleasingTest, AClientThatHasSentNoValueDoesNotWrite) {
  EXPECT_TRUE(is<phases::Finish>(begin()));
  EXPECT_TRUE(reported<Released>());
  EXPECT_TRUE(step.output.sends.empty());
}

TEST_F(ReleasingTest, TheReleaseIsRepeatedUntilItIsChosen) {
  const Record held = grant();
  EXPECT_TRUE(is<phases::Propose>(begin()));
  EXPECT_TRUE(is<phases::Stay>(on(Unknown{})));
  EXPECT_TRUE(attempts.end_pause(step.now));
  const Chosen chosen = choose(phase.attempt(step, attempts, contender, history), held);
  EXPECT_TRUE(chosen.value->is_free());
  EXPECT_TRUE(is<phases::Finish>(on(chosen)));
  EXPECT_TRUE(reported<Released>());
}

TEST_F(ReleasingTest, ARestoredPromiseCarriesOnlyThePlainRelease) {
  const Record held = grant();
  attempts.next_ballot().restore(Sticky{kBallot, held});
  const auto plain = begin();
  EXPECT_EQ(std::get<phases::Propose>(plain).promise, PromiseUse::restored);
  EXPECT_EQ(choose(plain, held).value->op, plain_release_op(FencingToken{1}));
  history.set_outcome({});
  EXPECT_EQ(std::get<phases::Propose>(begin()).promise, PromiseUse::none);
}

}  // namespace
}  // namespace dexlock::releasing_test
