// The `abandoned` checker excuses a grant only if the client's departure was already final.
#include "sim/judge/abandonment_judge.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>

namespace dexlock::sim {
namespace {

class DepartedWaiter : public testing::Test {
 protected:
  static Ballot ballot(std::uint64_t round) {
    Ballot made;
    made.round = round;
    return made;
  }

  void remove_ticket_on(std::size_t member) {
    judge_.on_ticket_removed(client_, member, 3, ballot(2));
  }
  void choose_free(std::uint64_t round) { judge_.on_chosen(ballot(round), Record{}); }

  // Hands the lock to the waiter that has given up, and returns true if the checker reports that.
  bool reports_a_grant() {
    Record record;
    Holder& holder = record.holders.emplace_back();
    holder.client = client_;
    holder.who = "waiter";
    judge_.on_given_up("waiter", [] { return true; }, {});
    judge_.on_chosen(ballot(3), record);
    choose_free(0);  // A vote for an outdated value changes nothing.
    judge_.check(record, std::chrono::seconds(1), std::chrono::minutes(1));
    return findings_.first().has_value();
  }

 private:
  ClientId client_{"waiter"};
  Findings findings_;
  AbandonmentJudge judge_{findings_};
};

TEST_F(DepartedWaiter, IsExcusedOnceAValueHasFollowedItsRemoval) {
  remove_ticket_on(0);
  remove_ticket_on(1);
  choose_free(2);
  EXPECT_FALSE(reports_a_grant());
}

TEST_F(DepartedWaiter, IsReportedIfOnlyAMinorityHasRemovedItsTicket) {
  remove_ticket_on(0);
  remove_ticket_on(0);
  choose_free(2);
  EXPECT_TRUE(reports_a_grant());
}

TEST_F(DepartedWaiter, IsReportedIfAProposalWasStillInProgress) {
  choose_free(1);
  remove_ticket_on(0);
  remove_ticket_on(1);
  EXPECT_TRUE(reports_a_grant());
}

}  // namespace
}  // namespace dexlock::sim
