// How a cluster treats servers that are down, hung or overloaded.
#include <map>

#include "client/engine/cluster.hpp"
#include "engine_fixture.hpp"
#include "sim/runtime/forwarding_link.hpp"
#include "sim/runtime/simulated_link.hpp"

namespace dexlock::sim::group_discovery_test {
namespace {

class RecordingLink final : public ForwardingLink {
 public:
  RecordingLink(const LinkFactory& make_inner, Handlers handlers, std::function<void()> on_open)
      : ForwardingLink(make_inner, std::move(handlers)), on_open_(std::move(on_open)) {}

  void open() override {
    on_open_();
    ForwardingLink::open();
  }

 private:
  std::function<void()> on_open_;
};

class GroupDiscoveryTest : public EngineTest {
 protected:
  struct Received {
    Nanoseconds after;
    std::optional<FaultKind> fault;
  };

  void TearDown() override {
    cluster.reset();
    EngineTest::TearDown();
  }

  void connect(std::size_t pending_max = 100) {
    Process& process = new_client();
    ClusterOptions options = cluster_options(process.host().context());
    options.pending_max = pending_max;
    options.config.servers[0].capabilities.reconnects_cheaply = reconnects_cheaply;
    sim.link_makers[options.config.servers[0].backend] =
        [this](Process& owner, const Config& config, std::size_t server, Link::Handlers handlers,
               const ServerLinkUse&) {
          report_silence[server] = handlers.on_silent;
          return std::make_unique<RecordingLink>(
              [&](Link::Handlers own) {
                return make_simulated_link(owner, config.servers[server], std::move(own));
              },
              std::move(handlers), [this, server] { opens[server].push_back(sim.now()); });
        };
    cluster.emplace(process, options,
                    Cluster::Handlers{.on_ready = [this] { ready_at = sim.now(); },
                                      .on_fatal = [](const Error& why) { FAIL() << why.text; },
                                      .on_change = [](std::size_t) {}});
    cluster->open();
    advance(100ms);
  }

  void read_from(std::size_t server) {
    const auto on_reply = [this, sent = sim.now()](std::size_t from, AttemptId,
                                                   const Reply& reply) {
      const auto* fault = std::get_if<Fault>(&reply);
      replies[from].push_back(
          {sim.now() - sent, fault != nullptr ? std::optional(fault->kind) : std::nullopt});
    };
    cluster->request(std::make_shared<Requester>("job", on_reply),
                     {.server = server, .request = Read{}});
  }

  [[nodiscard]] bool is_down(std::size_t server) const {
    return cluster->view(server, "job").down.has_value();
  }

  bool reconnects_cheaply = true;
  std::optional<Cluster> cluster;
  std::optional<Nanoseconds> ready_at;
  std::map<std::size_t, std::vector<Nanoseconds>> opens;
  std::map<std::size_t, std::function<void(Error)>> report_silence;
  std::map<std::size_t, std::vector<Received>> replies;
};

TEST_F(GroupDiscoveryTest, DoublesThePauseBetweenConnectionsToANativeServerUpToOneSecond) {
  servers[0]->stop();
  connect();
  advance(20s);
  ASSERT_GE(opens[0].size(), 12U);
  EXPECT_LT(opens[0][1] - opens[0][0], 10ms) << "the first failure is repeated immediately";
  Nanoseconds pause = 200ms;
  for (std::size_t at = 2; at < opens[0].size(); ++at) {
    EXPECT_THAT(opens[0][at] - opens[0][at - 1], IsBetween(pause, pause + 10ms)) << at;
    pause = std::min<Nanoseconds>(2 * pause, 1s);
  }
  EXPECT_EQ(opens[1].size(), 1U);
}

TEST_F(GroupDiscoveryTest, StartsWithShortPausesAgainAfterAServerHasAnswered) {
  servers[0]->stop();
  connect();
  advance(2min);
  servers[0]->start();
  advance(16s);
  ASSERT_FALSE(is_down(0));
  read_from(0);
  advance(1s);
  servers[0]->stop();
  opens.clear();
  advance(1s);
  EXPECT_EQ(opens[0].size(), 2U);
}

TEST_F(GroupDiscoveryTest, SkipsTheBackoffOnRequestButConnectsAtMostOnceASecond) {
  servers[0]->stop();
  connect();
  advance(2min);
  opens.clear();
  for (int call = 0; call < 100; ++call) {
    cluster->discovery().reconnect_now();
    advance(100ms);
  }
  EXPECT_THAT(opens[0].size(), testing::AnyOf(10U, 11U));
}

TEST_F(GroupDiscoveryTest, IsReadyWithoutAHungServerAndGivesUpItsHandshakeAfterFifteenSeconds) {
  hang(1);
  connect();
  EXPECT_THAT(ready_at.value(), IsBetween(0ms, 10ms));
  advance(14s);
  EXPECT_FALSE(is_down(0));
  advance(1s);
  ASSERT_TRUE(is_down(0));
  EXPECT_THAT(cluster->view(0, "job").down->text, HasSubstr("received no response"));
}

TEST_F(GroupDiscoveryTest, GivesAnAttemptMoreTimeWhileAnEarlierOneIsStillOpen) {
  reconnects_cheaply = false;
  hang(1);
  connect();
  for (const std::size_t attempts : {2U, 2U, 2U, 3U}) {
    advance(3s);
    const auto report = report_silence[0];  // The link to an external store does this every 4 s.
    report({Errc::no_quorum, "no answer in time"});
    advance(1s);
    EXPECT_EQ(opens[0].size(), attempts);
  }
}

TEST_F(GroupDiscoveryTest, FailsARequestOnceAtItsDeadlineAndDoesNotDelayOtherServers) {
  connect();
  hang(1);
  read_from(0);
  read_from(1);
  advance(6s);
  hang(0);  // The late answer must be dropped.
  advance(1s);
  ASSERT_EQ(replies[0].size(), 1U);
  EXPECT_EQ(replies[0][0].fault, FaultKind::unreachable);
  EXPECT_THAT(replies[0][0].after, IsBetween(5s, 5001ms));
  ASSERT_EQ(replies[1].size(), 1U);
  EXPECT_EQ(replies[1][0].fault, std::nullopt);
  EXPECT_THAT(replies[1][0].after, IsBetween(0ms, 10ms));
}

TEST_F(GroupDiscoveryTest, ReconnectsAfterTwoUnansweredRequestsInARow) {
  connect();
  const auto miss_one = [this] {
    hang(1);
    read_from(0);
    advance(6s);
  };
  miss_one();
  hang(0);
  read_from(0);
  advance(1s);
  miss_one();
  EXPECT_EQ(opens[0].size(), 1U);
  miss_one();
  EXPECT_EQ(opens[0].size(), 2U);
}

TEST_F(GroupDiscoveryTest, RefusesRequestsBeyondTheQueueLimitOfOneServer) {
  connect(8);
  hang(1);
  for (int count = 0; count < 10; ++count) {
    read_from(0);
  }
  read_from(1);
  advance(1s);
  ASSERT_EQ(replies[0].size(), 2U);
  EXPECT_EQ(std::ranges::count(replies[0], FaultKind::busy, &Received::fault), 2);
  EXPECT_EQ(replies[1].at(0).fault, std::nullopt);
  hang(0);
  advance(1s);
  EXPECT_EQ(std::ranges::count(replies[0], std::optional<FaultKind>(), &Received::fault), 8);
}

TEST_F(GroupDiscoveryTest, FailsPendingRequestsAsSoonAsTheConnectionEnds) {
  connect();
  hang(1);
  read_from(0);
  advance(1s);
  servers[0]->stop();
  advance(10s);
  ASSERT_EQ(replies[0].size(), 1U);
  EXPECT_EQ(replies[0][0].fault, FaultKind::unreachable);
  EXPECT_THAT(replies[0][0].after, IsBetween(1s, 2s));
}

}  // namespace
}  // namespace dexlock::sim::group_discovery_test
