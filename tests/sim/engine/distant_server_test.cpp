// A client skips the fast ballot only while it would need the vote of a distant server.
#include "engine_fixture.hpp"

namespace dexlock::sim::distant_server_test {
namespace {

class DistantServer : public EngineTest, public testing::WithParamInterface<ServerType> {
 protected:
  void start(std::size_t count) {
    servers = start_group(count, GetParam());
    client = &new_client();
  }
  void set_distance(std::size_t server, Nanoseconds round_trip) {
    sim.network.round_trip_to[servers[server]->index()] = round_trip;
  }

  // Acquires and releases a lock repeatedly, and returns how many cycles had a fast ballot.
  int fast_ballots_in(int cycles, Nanoseconds pause = 100ms) {
    int fast = 0;
    for (int cycle = 0; cycle < cycles; ++cycle) {
      const auto before = sim.counts.of(Seen::fast_votes);
      const LeaseRequest& made = await(request(*client, {.name = "job"}));
      EXPECT_TRUE(made.lease && made.lease->release(5s)) << made.why;
      advance(pause);
      fast += sim.counts.of(Seen::fast_votes) > before ? 1 : 0;
    }
    return fast;
  }

  Process* client = nullptr;
};

TEST_P(DistantServer, IsNotAwaitedUntilItIsNearAgain) {
  start(3);
  set_distance(2, 30ms);
  fast_ballots_in(5);
  EXPECT_EQ(fast_ballots_in(10), 0);
  EXPECT_EQ(fast_ballots_in(20, 0ms), 0);
  set_distance(2, 0ms);
  fast_ballots_in(2);
  EXPECT_EQ(fast_ballots_in(10), 10);
}

TEST_P(DistantServer, MattersOnlyIfTheFastQuorumNeedsIt) {
  start(5);
  set_distance(0, 30ms);
  EXPECT_EQ(fast_ballots_in(10), 10);
  set_distance(3, 30ms);
  fast_ballots_in(5);
  EXPECT_EQ(fast_ballots_in(10), 0);
}

TEST_P(DistantServer, IsAwaitedIfTheOthersAreAlmostAsFar) {
  start(3);
  sim.network.added_round_trip = 30ms;
  set_distance(2, 4ms);
  EXPECT_EQ(fast_ballots_in(20), 20);
}

TEST_P(DistantServer, IsNotConfusedWithOneThatHasStalled) {
  start(3);
  fast_ballots_in(5);
  hang(1);
  fast_ballots_in(5);
  hang(0);
  advance(1s);
  EXPECT_EQ(fast_ballots_in(5), 5);
}

TEST_P(DistantServer, IsNotConfusedWithServersThatAreLateInTurn) {
  start(3);
  for (std::size_t turn = 0; turn < 9; ++turn) {
    set_distance(turn % 3, 30ms);
    EXPECT_EQ(fast_ballots_in(2), 2);
    set_distance(turn % 3, 0ms);
  }
}

INSTANTIATE_TEST_SUITE_P(NativeAndSsh, DistantServer,
                         testing::Values(ServerType::native, ServerType::ssh));

}  // namespace
}  // namespace dexlock::sim::distant_server_test
