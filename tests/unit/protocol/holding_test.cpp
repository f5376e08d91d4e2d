#include "protocol/session/holding.hpp"

#include "phase_fixture.hpp"

namespace dexlock::holding_test {
namespace {

struct HoldingTest : PhaseTest {
  // Sends a heartbeat at `sent`, which a majority acknowledges at `acknowledged`.
  phases::NextStep renew(int sent, int acknowledged) {
    step.now = at(sent);
    const AttemptId id = attempts.next_id();
    EXPECT_TRUE(is<phases::Stay>(phase.renew(step, attempts, contender, history)));
    const Reply reply = Answer{Verdict::beating, State{.accepted = kBallot, .value = record}};
    EXPECT_TRUE(
        is<phases::Stay>(phase.on_reply(step, attempts, contender, history, {0, id, reply})));
    step.now = at(acknowledged);
    return phase.on_reply(step, attempts, contender, history, {1, id, reply});
  }

  Record record = grant();
  phases::Holding phase{{.deadline = LeaseDeadline(at(1000), kLease), .lease = kLease}, 3, 0};
};

TEST_F(HoldingTest, ARenewalCountsFromBeforeTheHeartbeatWasSent) {
  EXPECT_TRUE(is<phases::Stay>(renew(2000, 5000)));
  EXPECT_TRUE(reported<Renewed>());
  EXPECT_EQ(phase.deadline().start(), at(2000));
}

TEST_F(HoldingTest, ALateAcknowledgmentDoesNotReviveAnExpiredLease) {
  EXPECT_TRUE(is<phases::Finish>(renew(10'000, 11'000)));
  EXPECT_TRUE(reported<Lost>());
}

TEST_F(HoldingTest, ThePhaseEndsWhenAHandoverIsSent) {
  EXPECT_TRUE(is<phases::Stay>(phase.on_value_sent()));
  EXPECT_TRUE(is<phases::Propose>(phase.hand_over(step, attempts, contender, history, {})));
  EXPECT_TRUE(is<phases::CompleteHandover>(phase.on_value_sent()));
}

}  // namespace
}  // namespace dexlock::holding_test
