// A majority is enough, even if it includes a released server that has missed many rounds.
#include "engine_fixture.hpp"

namespace dexlock::sim::released_rounds_test {
namespace {

class LaggingServer : public EngineTest {
 protected:
  LaggingServer() { sim.scenario.round_step = 2; }

  // The last server misses more rounds than one batch of steps makes up for.
  void fall_behind() {
    servers[2]->stop();
    Process& process = new_client();
    for (int cycle = 0; cycle < 200; ++cycle) {
      LeaseRequest& made = await(request(process, {.name = "job"}));
      ASSERT_TRUE(made.lease && made.lease->release(1s)) << made.why;
    }
  }
};

TEST_F(LaggingServer, VotesAtTheFirstTryWhenAnotherServerIsDown) {
  fall_behind();
  servers[0]->stop();
  servers[2]->start();
  EXPECT_TRUE(is_free("job"));
}

TEST_F(LaggingServer, VotesWithoutDelayWhenAnotherServerHangs) {
  fall_behind();
  servers[0]->set_hung(true);
  servers[2]->start();
  EXPECT_LT(*hold({.name = "job", .try_once = true}).took, 1s);
}

TEST_F(LaggingServer, HelpsToEvictADeadHolder) {
  fall_behind();
  hold({.name = "job", .timeout = 5s}).process.kill();
  servers[0]->stop();
  servers[2]->start();
  EXPECT_TRUE(attempt({.name = "job", .wait = 60s}).lease);
}

TEST_F(LaggingServer, VotesForAnAmendment) {
  fall_behind();
  servers[0]->stop();
  servers[2]->start();
  EXPECT_TRUE(amend("job", PutOnHold{"maintenance"}));
}

TEST_F(LaggingServer, IsNamedIfItsDiskIsFull) {
  fall_behind();
  servers[0]->stop();
  servers[2]->start();
  servers[2]->set_full(true);
  const LeaseRequest& made = attempt({.name = "job", .wait = 10s});
  EXPECT_FALSE(made.lease);
  EXPECT_THAT(made.why, HasSubstr(servers[2]->address()));
}

}  // namespace
}  // namespace dexlock::sim::released_rounds_test
