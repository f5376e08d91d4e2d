#include "protocol/session/grant_history.hpp"

#include "phase_fixture.hpp"

namespace dexlock::grant_history_test {
namespace {

using GrantHistoryTest = PhaseTest;

TEST_F(GrantHistoryTest, AReleaseUndoesAClassicGrant) {
  EXPECT_FALSE(history.may_be_listed());
  history.before_proposing_grant(step, OpId{"grant"}, false);
  EXPECT_TRUE(step.output.save);
  EXPECT_TRUE(history.may_be_listed());
  history.on_released(Chosen{});
  EXPECT_FALSE(history.may_be_listed());
}

TEST_F(GrantHistoryTest, AFastRequestOrATicketCanListTheClientAfterItsRelease) {
  GrantHistory waiter{Epoch{1}};
  waiter.before_posting_ticket(step);
  EXPECT_TRUE(step.output.save);
  history.before_proposing_grant(step, OpId{"grant"}, true);
  for (GrantHistory* one : {&waiter, &history}) {
    one->on_released(Chosen{});
    EXPECT_TRUE(one->may_be_listed());
  }
}

}  // namespace
}  // namespace dexlock::grant_history_test
