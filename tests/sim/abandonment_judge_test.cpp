// The `abandoned` checker excuses one grant, and only if the client's departure was already final.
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

  void remove_ticket_on(std::size_t member, Epoch epoch = Epoch{1}) {
    judge_.on_ticket_removed(client_, epoch, member, 3, ballot(2));
  }
  void choose_free(std::uint64_t round) { judge_.on_chosen(ballot(round), Record{}); }

  void choose_waiter(std::uint64_t round, FencingToken token) {
    record_ = {};
    Holder& holder = record_.holders.emplace_back();
    holder.client = client_;
    holder.who = "waiter";
    holder.token = token;
    judge_.on_chosen(ballot(round), record_);
  }

  // Hands the lock to the waiter that has given up, and returns true if the checker reports that.
  bool reports_a_grant() {
    judge_.on_given_up("waiter", [] { return true; }, {});
    choose_waiter(9, FencingToken{9});
    judge_.check(record_, std::chrono::seconds(1), std::chrono::minutes(1));
    return findings_.first().has_value();
  }

 private:
  ClientId client_{"waiter"};
  Record record_;
  Findings findings_;
  AbandonmentJudge judge_{findings_};
};

TEST_F(DepartedWaiter, IsExcusedOnceAValueHasFollowedItsRemoval) {
  remove_ticket_on(0);
  remove_ticket_on(1);
  choose_free(2);
  EXPECT_FALSE(reports_a_grant());
}

TEST_F(DepartedWaiter, IsReportedForASecondGrant) {
  remove_ticket_on(0);
  remove_ticket_on(1);
  choose_free(2);
  choose_waiter(3, FencingToken{3});
  choose_free(4);
  EXPECT_TRUE(reports_a_grant());
}

TEST_F(DepartedWaiter, IsReportedIfItWasAHolderWhenItsTicketWasRemoved) {
  choose_waiter(3, FencingToken{9});
  choose_free(2);  // A late vote for an older value changes nothing.
  remove_ticket_on(0);
  remove_ticket_on(1);
  EXPECT_TRUE(reports_a_grant());
}

TEST_F(DepartedWaiter, IsReportedIfNoSingleEpochHasAMajorityOfRemovals) {
  remove_ticket_on(0, Epoch{1});
  remove_ticket_on(1, Epoch{2});
  choose_free(2);
  EXPECT_TRUE(reports_a_grant());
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
