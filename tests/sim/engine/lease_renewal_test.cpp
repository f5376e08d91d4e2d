#include "client/ops/lease_renewal.hpp"

#include "lock_request_fixture.hpp"

namespace dexlock::sim::lease_renewal_test {
namespace {

using LeaseRenewalTest = LockRequestTest;

TEST_F(LeaseRenewalTest, RenewsAndPublishesTheNewDeadline) {
  LockRequest& held = acquire({.timeout = 10s});
  LeaseRenewal renewal(held);
  renewal.schedule_renewal();
  advance(1min);
  EXPECT_EQ(held.facts->remaining(), 0s);
  renewal.publish_deadline();
  EXPECT_THAT(held.facts->remaining(), IsBetween(7s, 10s));
}

TEST_F(LeaseRenewalTest, AHandoverOrAnOldGrantNeedsARenewalFirst) {
  const LeaseRenewal renewal(acquire({.timeout = 10s}));
  EXPECT_TRUE(renewal.can_begin_with({}));
  EXPECT_FALSE(renewal.can_begin_with({.by_handover = true}));
  advance(9s);
  EXPECT_FALSE(renewal.can_begin_with({}));
}

TEST_F(LeaseRenewalTest, OnlyAnExpiredLeaseListsTheProblemsOfTheServers) {
  LeaseRenewal renewal(acquire({.timeout = 10s}));
  renewal.begin();
  renewal.schedule_renewal();
  hang(2);
  const Lost lost = next<Lost>();
  EXPECT_TRUE(lost.expired);
  EXPECT_THAT(renewal.on_lost(lost), HasSubstr(" | "));
  EXPECT_EQ(renewal.on_lost({.why = lost.why}), lost.why);
}

TEST_F(LeaseRenewalTest, ARequestOfAnotherClientIsKeptUntilTheLeaseBegins) {
  int reports = 0;
  LockRequest& waiting = prepare({}, {.on_wanted = [&](const Wanted&) { ++reports; }});
  LeaseRenewal renewal(waiting);
  renewal.on_wanted({});
  EXPECT_EQ(reports, 0);
  waiting.phase = RequestPhase::holding;
  renewal.report_wanted();
  renewal.report_wanted();
  EXPECT_EQ(reports, 1);
}

}  // namespace
}  // namespace dexlock::sim::lease_renewal_test
