#include "protocol/session/acquiring.hpp"

#include "phase_fixture.hpp"

namespace dexlock::acquiring_test {
namespace {

struct AcquiringTest : PhaseTest {
  phases::NextStep on(const Outcome& outcome) {
    return phase.on_outcome(step, attempts, contender, history, outcome);
  }
  // Sends a value whose outcome stays unknown, and returns the proposal that follows at `ms`.
  phases::NextStep retry_at(int ms) {
    EXPECT_TRUE(is<phases::Propose>(phase.begin(step, attempts, contender, history)));
    phase.on_value_sent(step, history, {});
    EXPECT_TRUE(is<phases::Stay>(on(Unknown{})));
    step.now = at(ms);
    phases::NextStep next = phase.attempt(step, attempts, contender, history);
    phase.on_value_sent(step, history, {});
    return next;
  }

  phases::Acquiring phase{Patience::once, OpId{"grant"}, true, at(1000)};
};

TEST_F(AcquiringTest, TheLeaseCountsFromTheFirstValueThatWasSent) {
  const auto next = on(choose(retry_at(3000)));
  EXPECT_EQ(std::get<phases::BeginHolding>(next).deadline.start(), at(1000));
  EXPECT_EQ(history.token(), FencingToken{1});
}

TEST_F(AcquiringTest, ALateRetryAsksForANewGrantWithANewLease) {
  const auto next = on(choose(retry_at(7000)));
  EXPECT_EQ(std::get<phases::BeginHolding>(next).deadline.start(), at(7000));
  EXPECT_NE(history.proposed_grant(), OpId{"grant"});
}

TEST_F(AcquiringTest, ASingleTryEndsInAnOutage) {
  EXPECT_TRUE(is<phases::Finish>(on(Refused{})));
  EXPECT_TRUE(reported<NoQuorum>());
}

}  // namespace
}  // namespace dexlock::acquiring_test
