#include "protocol/session/attempts.hpp"

#include "phase_fixture.hpp"

namespace dexlock::attempts_test {
namespace {

using AttemptsTest = PhaseTest;

TEST_F(AttemptsTest, AReadEndsWithAMajorityOfAnswersOrOfFailures) {
  for (const Reply& reply : {Reply(Answer{Verdict::state, State{}}), Reply(Fault{})}) {
    const AttemptId id = attempts.next_id();
    attempts.read(step, Read{});
    EXPECT_EQ(attempts.on_reply(step, {0, id, reply}).read, AttemptProgress::Read::unchanged);
    EXPECT_EQ(attempts.on_reply(step, {0, id, reply}).read, AttemptProgress::Read::unchanged);
    EXPECT_EQ(attempts.on_reply(step, {2, id, reply}).read,
              reply.index() == 0 ? AttemptProgress::Read::answered : AttemptProgress::Read::failed);
    EXPECT_FALSE(attempts.owns(id));
  }
}

TEST_F(AttemptsTest, AProposalWithoutRepliesEndsAtTheLimit) {
  const auto change = [](const Record&, const auto&) { return Change::decline(Declined::held); };
  EXPECT_FALSE(attempts.propose(step, {.change = change}, PromiseUse::none).outcome);
  EXPECT_EQ(attempts.wake_at(), at(6000).boot);
  step.now = at(6000);
  EXPECT_TRUE(lacks_majority(attempts.on_wake(step).outcome.value()));
  EXPECT_FALSE(attempts.is_busy());
}

TEST_F(AttemptsTest, CancellingLeavesNoAttemptAndNoTimer) {
  attempts.read(step, Read{});
  attempts.pause(kLease, step.now);
  attempts.cancel();
  EXPECT_FALSE(attempts.is_busy());
  EXPECT_EQ(attempts.wake_at(), std::nullopt);
}

TEST_F(AttemptsTest, OnlyTheFirstRetryIsImmediate) {
  attempts.back_off(step.now);
  EXPECT_TRUE(attempts.end_pause(step.now));
  attempts.back_off(step.now);
  EXPECT_FALSE(attempts.end_pause(step.now));
}

}  // namespace
}  // namespace dexlock::attempts_test
