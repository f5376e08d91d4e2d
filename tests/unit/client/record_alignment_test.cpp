// Which tickets prune may withdraw.
#include "client/admin/record_alignment.hpp"

#include <gtest/gtest.h>

#include <cstddef>
#include <vector>

namespace dexlock {
namespace {

ShownState member_with_waiters(std::size_t server, std::size_t waiters) {
  ShownState shown;
  shown.server = server;
  shown.state.tickets.resize(waiters);
  return shown;
}

TEST(OnlyStaleTickets, NamesTheMemberThatMissedARemoval) {
  const auto stale = only_stale_tickets(
      {member_with_waiters(0, 0), member_with_waiters(2, 1), member_with_waiters(1, 0)}, 3);
  ASSERT_TRUE(stale);
  ASSERT_EQ(stale->size(), 1U);
  EXPECT_EQ(stale->front().server, 2U);
}

TEST(OnlyStaleTickets, KeepsATicketThatAMajorityLists) {
  EXPECT_FALSE(only_stale_tickets(
      {member_with_waiters(0, 1), member_with_waiters(1, 1), member_with_waiters(2, 0)}, 3));
}

TEST(OnlyStaleTickets, KeepsATicketThatAnUnreadMemberMayList) {
  EXPECT_FALSE(only_stale_tickets({member_with_waiters(0, 1), member_with_waiters(2, 0)}, 3));
}

}  // namespace
}  // namespace dexlock
