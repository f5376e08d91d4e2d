#include "protocol/session/amending.hpp"

#include "phase_fixture.hpp"

namespace dexlock::amending_test {
namespace {

struct AmendingTest : PhaseTest {
  phases::Amending phase{PutOnHold{"maintenance"}, OpId{"freeze"}};
};

TEST_F(AmendingTest, OnlyAValueWithTheChangeCountsAsSent) {
  phase.on_value_sent({.value = grant()});
  EXPECT_FALSE(phase.has_sent());
  const Chosen chosen = choose(phase.attempt(step.now, contender, history));
  EXPECT_EQ(chosen.value->gate.state, GateState::hold);
  phase.on_value_sent({.value = chosen.value});
  EXPECT_TRUE(is<phases::Finish>(phase.on_outcome(step, attempts, contender, chosen)));
  EXPECT_TRUE(std::get<Amended>(step.output.events.back()).sent);
}

TEST_F(AmendingTest, AnOutageIsReportedAndWaitedOut) {
  EXPECT_TRUE(is<phases::Stay>(phase.on_outcome(step, attempts, contender, Refused{})));
  EXPECT_TRUE(reported<NoQuorum>());
  EXPECT_EQ(attempts.wake_at(), step.now.boot + setup.poll_max);
}

}  // namespace
}  // namespace dexlock::amending_test
