#include "client/ops/lease_keeper.hpp"

#include "engine_fixture.hpp"

namespace dexlock::sim::lease_keeper_test {
namespace {

class LeaseKeeperTest : public EngineTest {
 protected:
  void TearDown() override {
    if (keeper) {
      keeper->close();
    }
    keeper.reset();
    source = {};
    EngineTest::TearDown();
  }

  void acquire(LeaseOptions options) {
    source = new_client().lease_source();
    Engine& engine = source.engine->engine();
    auto prepared = prepare_lease(engine, *source.context, options);
    keeper = std::make_shared<LeaseKeeper>(engine, source.context, std::move(prepared),
                                           std::move(options), JobOptions());
    source.engine->call([&] { keeper->acquire(note()); });
    advance(1s);
  }
  Completion<void> note() {
    return [this](const Result<void>& result) { outcomes.push_back(result.has_value()); };
  }

  LeaseSource source;
  std::shared_ptr<LeaseKeeper> keeper;
  std::vector<bool> outcomes;
};

TEST_F(LeaseKeeperTest, KeepsALockBeyondItsLeaseUntilItIsReleased) {
  acquire({.name = "job", .timeout = 5s});
  advance(30s);
  EXPECT_GT(keeper->facts()->remaining(), 0s);
  EXPECT_FALSE(is_free("job"));
  keeper->release(5s, false, note());
  advance(1s);
  EXPECT_EQ(outcomes, (std::vector{true, true}));
  EXPECT_TRUE(is_free("job"));
}

TEST_F(LeaseKeeperTest, WithdrawsARequestThatHasBeenStopped) {
  LeaseRequest& holder = hold({.name = "job"});
  acquire({.name = "job"});
  keeper->wait().stop();
  advance(1s);
  keeper->release(5s, false, note());
  advance(1s);
  EXPECT_EQ(outcomes, (std::vector{false, true}));
  ASSERT_TRUE(holder.lease->release(1s));
  EXPECT_TRUE(is_free("job"));
}

TEST_F(LeaseKeeperTest, ARequestThatIsCanceledWhileStartingNeverAsksForTheLock) {
  hang(3);
  acquire({.name = "job"});
  keeper->wait().stop();
  keeper->release(5s, false, note());
  advance(1s);
  EXPECT_EQ(outcomes, (std::vector{false, true}));
  hang(0);
  advance(30s);
  EXPECT_EQ(hold({.name = "job", .try_once = true}).lease->token(), 1U);
}

TEST_F(LeaseKeeperTest, CallsNoFunctionOfTheHolderAfterItIsClosed) {
  bool is_lost = false;
  acquire({.name = "job", .timeout = 5s, .on_lost = [&](const std::string&) { is_lost = true; }});
  EXPECT_TRUE(keeper->refers_to_holder());
  std::exchange(keeper, nullptr)->close();
  hang(3);
  advance(30s);
  EXPECT_FALSE(is_lost);
}

}  // namespace
}  // namespace dexlock::sim::lease_keeper_test
