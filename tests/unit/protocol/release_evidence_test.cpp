#include "protocol/session/release_evidence.hpp"

#include <gtest/gtest.h>

namespace dexlock::release_evidence_test {
namespace {

class ReleaseEvidenceTest : public testing::Test {
 protected:
  static constexpr FencingToken kOwn{5};
  static constexpr AttemptId kAttempt = 7;

  static Record left_by(FencingToken token, EndKind how) {
    Record record;
    record.last = Departed{.token = token, .client = {}, .how = how, .fenced = false, .who = {}};
    return record;
  }

  static Answer answer(Verdict verdict) {
    Answer made{.verdict = verdict};
    made.state.value = left_by(FencingToken{6}, EndKind::released);
    return made;
  }

  void propose_removal() {
    Record removal;
    removal.op = OpId{"release"};
    evidence_.expect(removal.op);
    evidence_.on_proposed(kAttempt, removal, 3);
  }

  [[nodiscard]] bool taken_away_after_next_holder() const {
    return evidence_.was_taken_away(left_by(FencingToken{6}, EndKind::released));
  }

  ReleaseEvidence evidence_{kOwn};
};

TEST_F(ReleaseEvidenceTest, TheRecordDecidesWhileItNamesTheHolder) {
  EXPECT_TRUE(evidence_.was_taken_away(left_by(kOwn, EndKind::broken)));
  EXPECT_FALSE(evidence_.was_taken_away(left_by(kOwn, EndKind::released)));
  EXPECT_TRUE(evidence_.was_taken_away(left_by(kOwn, EndKind::expired)));
}

TEST_F(ReleaseEvidenceTest, WaitsBrieflyForTheLastServerAfterAMajorityHasRefused) {
  const Record later = left_by(FencingToken{6}, EndKind::released);
  propose_removal();
  evidence_.on_reply(0, kAttempt, answer(Verdict::low));
  EXPECT_FALSE(evidence_.next_pause(later));
  evidence_.on_reply(1, kAttempt, answer(Verdict::low));
  ReleaseEvidence unanswered = evidence_;
  EXPECT_TRUE(evidence_.next_pause(later));
  evidence_.on_reply(2, kAttempt, answer(Verdict::low));
  EXPECT_FALSE(evidence_.next_pause(later));
  EXPECT_TRUE(taken_away_after_next_holder());

  Nanoseconds waited{};
  while (const auto pause = unanswered.next_pause(later)) {
    waited += *pause;
    ASSERT_LT(waited, std::chrono::milliseconds(500));
  }
}

TEST_F(ReleaseEvidenceTest, AHolderThatProposedNoRemovalWasRemovedByAnotherClient) {
  evidence_.expect(OpId{"release"});
  evidence_.on_proposed(kAttempt, Record{}, 3);
  EXPECT_TRUE(taken_away_after_next_holder());
}

TEST_F(ReleaseEvidenceTest, LostRepliesProveNothing) {
  propose_removal();
  evidence_.on_reply(0, kAttempt, answer(Verdict::low));
  evidence_.on_reply(0, kAttempt, answer(Verdict::low));
  evidence_.on_reply(1, kAttempt + 1, answer(Verdict::low));
  evidence_.on_reply(2, kAttempt, answer(Verdict::low));
  EXPECT_FALSE(taken_away_after_next_holder());
  evidence_.on_reply(1, kAttempt, answer(Verdict::low));
  EXPECT_TRUE(taken_away_after_next_holder());
}

TEST_F(ReleaseEvidenceTest, AServerThatHasNotRepliedMayHaveAcceptedTheRemoval) {
  propose_removal();
  evidence_.on_reply(0, kAttempt, answer(Verdict::low));
  evidence_.on_reply(1, kAttempt, answer(Verdict::low));
  EXPECT_FALSE(taken_away_after_next_holder());
  evidence_.on_reply(2, kAttempt, answer(Verdict::low));
  EXPECT_TRUE(taken_away_after_next_holder());
}

TEST_F(ReleaseEvidenceTest, AnotherClientMayHaveCompletedARemovalThatOneServerAccepted) {
  propose_removal();
  evidence_.on_reply(0, kAttempt, answer(Verdict::low));
  evidence_.on_reply(1, kAttempt, answer(Verdict::low));
  evidence_.on_reply(2, kAttempt, answer(Verdict::accepted));
  EXPECT_FALSE(taken_away_after_next_holder());
}

}  // namespace
}  // namespace dexlock::release_evidence_test
