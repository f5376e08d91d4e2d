#include "client/ops/lease_release.hpp"

#include "lock_request_fixture.hpp"

namespace dexlock::sim::lease_release_test {
namespace {

using LeaseReleaseTest = LockRequestTest;

TEST_F(LeaseReleaseTest, EveryCallerReceivesTheFirstOutcome) {
  LeaseRelease release(acquire());
  ASSERT_TRUE(release.add_caller(5s, note()));
  release.start(false);
  release.on_released(next<Released>());
  release.settle(fail(Errc::lease_lost, "too late"));
  EXPECT_FALSE(release.add_caller(5s, note()));
  advance(1s);
  EXPECT_EQ(outcomes, (Outcomes{std::nullopt, std::nullopt}));
  EXPECT_TRUE(is_free("job"));
}

TEST_F(LeaseReleaseTest, ALockThatWasTakenAwayDuringTheLeaseIsReportedAsLost) {
  LeaseRelease release(acquire());
  ASSERT_TRUE(release.add_caller(5s, note()));
  release.on_released({.taken_away = true});
  advance(1s);
  EXPECT_EQ(outcomes, Outcomes{Errc::lease_lost});
}

TEST_F(LeaseReleaseTest, TheEngineFinishesAReleaseThatWasNotConfirmed) {
  LockRequest& held = acquire();
  LeaseRelease release(held);
  hang(2);
  held.phase = RequestPhase::releasing;
  ASSERT_TRUE(release.add_caller(1s, note()));
  release.start(false);
  advance(2s);
  EXPECT_EQ(outcomes, Outcomes{Errc::no_quorum});
  release.close(held.driver);
  EXPECT_FALSE(held.driver);
  hang(0);
  advance(10s);
  EXPECT_TRUE(is_free("job"));
}

}  // namespace
}  // namespace dexlock::sim::lease_release_test
