// Requests that are nested in a hold of the same lock.
#include "client/api/enclosing_holds.hpp"
#include "engine_fixture.hpp"

namespace dexlock::sim::nested_request_test {
namespace {

constexpr Sharing kShared{Sharing::Mode::shared};

class NestedRequest : public EngineTest {
 protected:
  LeaseRequest& request_inside(std::uint64_t token, Process& process, LeaseOptions options) {
    const ThreadHolds outer({{options.name, token}});
    return request(process, std::move(options));
  }
  LeaseRequest& queued(const Sharing& sharing) {
    LeaseRequest& made = request(new_client(), {.name = "a", .sharing = sharing});
    advance(1s);
    return made;
  }
};

TEST_F(NestedRequest, PassesTheWriterWhichThenWaitsForBothHolds) {
  for (const bool tries_once : {false, true}) {
    LeaseRequest& outer = hold({.name = "a", .sharing = kShared});
    LeaseRequest& writer = queued({});
    LeaseRequest& other = queued(kShared);
    LeaseRequest& inner =
        await(request_inside(outer.lease->token(), outer.process,
                             {.name = "a", .sharing = kShared, .try_once = tries_once}));
    ASSERT_TRUE(inner.lease) << inner.why;
    EXPECT_LT(*inner.took, 200ms);
    EXPECT_TRUE(outer.lease->release(1s));
    advance(2min);
    EXPECT_FALSE(writer.lease || other.lease);
    EXPECT_TRUE(inner.lease->release(1s));
    advance(1s);
    ASSERT_TRUE(writer.lease);
    EXPECT_FALSE(other.lease);
    EXPECT_TRUE(writer.lease->release(1s));
    EXPECT_TRUE(await(other).lease->release(1s));
  }
}

TEST_F(NestedRequest, PassesALongQueueOfItsOwnProcess) {
  LeaseRequest& outer = hold({.name = "a", .sharing = kShared});
  queued({});
  for (int reader = 0; reader < 100; ++reader) {
    request(outer.process, {.name = "a", .sharing = kShared});
  }
  advance(5s);
  LeaseRequest& inner =
      await(request_inside(outer.lease->token(), outer.process, {.name = "a", .sharing = kShared}));
  ASSERT_TRUE(inner.lease) << inner.why;
  EXPECT_LT(*inner.took, 200ms);
}

TEST_F(NestedRequest, QueuesIfTheOuterHoldHasEnded) {
  LeaseRequest& former = hold({.name = "a", .sharing = kShared});
  hold({.name = "a", .sharing = kShared});
  EXPECT_TRUE(former.lease->release(1s));
  queued({});
  EXPECT_EQ(await(request_inside(former.lease->token(), former.process,
                                 {.name = "a", .sharing = kShared, .wait = 1min}))
                .error,
            Errc::held_by_other);
}

TEST_F(NestedRequest, PassesTheWriterOnceAPermitIsFree) {
  const Sharing permit{Sharing::Mode::permits, 1, 2};
  LeaseRequest& outer = hold({.name = "a", .sharing = permit});
  LeaseRequest& other = hold({.name = "a", .sharing = permit});
  queued({});
  LeaseRequest& inner =
      request_inside(outer.lease->token(), new_client(), {.name = "a", .sharing = permit});
  advance(1min);
  EXPECT_FALSE(inner.lease);
  EXPECT_TRUE(other.lease->release(1s));
  EXPECT_TRUE(await(inner).lease);
}

}  // namespace
}  // namespace dexlock::sim::nested_request_test
