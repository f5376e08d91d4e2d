// The inspection commands on servers that are slow or cannot be written.
#include "client/admin/admin.hpp"
#include "engine_fixture.hpp"

namespace dexlock::sim::write_probe_test {
namespace {

class Inspection : public EngineTest {
 protected:
  std::unique_ptr<Inspector> inspector(const InspectorOptions& options = {}) {
    Process& process = new_client();
    return make_inspector(process, process.host().context(), options);
  }
  void set_full(bool is_full) {
    for (Server* server : servers) {
      server->set_full(is_full);
    }
  }
};

TEST_F(Inspection, AStoreThatCannotBeWrittenHasNoVoteButIsStillRead) {
  ASSERT_TRUE(is_free("a"));
  const auto status = inspector();
  EXPECT_TRUE(status->servers().has_majority());
  set_full(true);
  advance(1s);  // A server reuses a successful test write for this long.
  EXPECT_EQ(status->servers().reachable(), 3U);
  EXPECT_EQ(status->servers().voting(), 0U);
  EXPECT_TRUE(status->locks("*")->servers.has_majority());
  set_full(false);
  EXPECT_TRUE(status->servers().has_majority());
}

// A native server would report a full disk by itself, so this test uses a local store.
TEST_F(Inspection, ADashboardRepeatsItsTestWriteEveryTenSeconds) {
  servers = start_group(1, ServerType::local);
  ASSERT_TRUE(is_free("a"));
  const auto dashboard = inspector({.live = true});
  EXPECT_TRUE(dashboard->servers().has_majority());
  for (const bool is_full : {true, false}) {
    set_full(is_full);
    dashboard->wait(8s);
    EXPECT_EQ(dashboard->servers().has_majority(), is_full);
    dashboard->wait(2s);
    EXPECT_EQ(dashboard->servers().has_majority(), !is_full);
  }
}

TEST_F(Inspection, OnlyThePatienceLimitsASlowServer) {
  ASSERT_TRUE(is_free("a"));
  sim.network.added_round_trip = 30s;
  const Nanoseconds began = sim.now();
  EXPECT_FALSE(inspector()->servers().has_majority());
  EXPECT_LT(sim.now() - began, 11s);
  EXPECT_TRUE(inspector({.patience = 100s})->servers().has_majority());
}

}  // namespace
}  // namespace dexlock::sim::write_probe_test
