// What a waiter saves on its host while the lock changes hands.
#include "engine_fixture.hpp"

namespace dexlock::sim::saved_observations_test {
namespace {

class SavedObservations : public EngineTest {
 protected:
  // The waiter sees one holder, and then another holder within the same second.
  void SetUp() override {
    const LeaseRequest& first = hold({.name = "job"});
    second = &request(new_client(), {.name = "job"});
    advance(100ms);
    waiter = &request(new_client(), {.name = "job"});
    advance(150ms);
    ASSERT_TRUE(has_saved_holder(1));
    ASSERT_TRUE(first.lease->release(1s));
    advance(750ms);
    ASSERT_TRUE(second->lease);
  }

  [[nodiscard]] SeenLock saved() const {
    return waiter->process.host().context().memory.seen("job").value_or(SeenLock());
  }
  [[nodiscard]] bool has_saved_holder(std::uint64_t token) const {
    return std::ranges::any_of(saved().sights,
                               [&](const auto& sight) { return sight.grant.token.value == token; });
  }

  LeaseRequest* second = nullptr;
  LeaseRequest* waiter = nullptr;
};

TEST_F(SavedObservations, TheTokenIsSavedImmediatelyAndTheHolderAfterASecond) {
  EXPECT_EQ(saved().token.token.value, 2U);
  EXPECT_FALSE(has_saved_holder(2));
  advance(1s);
  EXPECT_TRUE(has_saved_holder(2));
}

TEST_F(SavedObservations, AWaiterThatGivesUpSavesTheHolder) {
  waiter->stop.request_stop();
  advance(50ms);
  EXPECT_TRUE(has_saved_holder(2));
  EXPECT_EQ(saved().token.token.value, 2U);
}

TEST_F(SavedObservations, TheTokenOfAHandoverIsSavedImmediately) {
  ASSERT_TRUE(second->lease->release(1s));
  advance(50ms);
  EXPECT_EQ(saved().token.token.value, 3U);
}

}  // namespace
}  // namespace dexlock::sim::saved_observations_test
