#include "protocol/paxos/epoch_jump.hpp"

#include <gtest/gtest.h>

#include "protocol/record/change.hpp"

namespace dexlock::epoch_jump_test {
namespace {

TEST(EpochJump, SkipsEpochsOnlyIfTheNextOneIsNotEnough) {
  EXPECT_EQ(epoch_toward(Epoch{1}, Epoch{2}), Epoch{2});
  EXPECT_EQ(epoch_toward(Epoch{1}, Epoch{3}), Epoch{1024});
  EXPECT_EQ(epoch_toward(Epoch{1024}, Epoch{9000}), Epoch{2048});
}

TEST(EpochJump, StaysBelowARecoveryAndOutdatesEveryOrdinaryPlan) {
  for (Epoch present{1}; present.value < 3 * kEpochsLeftOut; ++present.value) {
    const Epoch next = epoch_toward(present, Epoch{9000});
    ASSERT_GE(epoch_after_loss(present).value, next.value + kEpochsLeftOut - 1);
    ASSERT_GT(epoch_after_change(next), epoch_after_change(present));
  }
}

TEST(EpochJump, IsDecidedOnlyInTheEpochOfItsPlan) {
  const Group jump{"group", Epoch{1024}, {"a"}, {"host"}, {"host"}};
  EXPECT_TRUE(decide_jump({}, jump, Epoch{2}, Epoch{2}, {"op"}).next);
  EXPECT_FALSE(decide_jump({}, jump, Epoch{2}, Epoch{3}, {"op"}).next);
}

}  // namespace
}  // namespace dexlock::epoch_jump_test
