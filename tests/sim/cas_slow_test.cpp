// A compare-and-swap store whose calls are slow or never end, and its write check.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <variant>
#include <vector>

#include "client/admin/admin.hpp"
#include "scripted.hpp"
#include "sim/cas/simulated_cas_store.hpp"

namespace dexlock::sim::cas_slow_test {
namespace {

using namespace std::chrono_literals;

class CasCalls : public Scripted {
 protected:
  void SetUp() override { route_cas_links(sim, server); }

  Result<LeasePointer> take(const std::string& name, std::chrono::seconds timeout) {
    return start_process(host).lease_source().acquire(
        {.name = name, .timeout = timeout, .wait = 10 * timeout}, {}, {});
  }

  // Adds the result to `checked`.
  void start_check() {
    const auto ask = [this, index = links.size()](const LinkGreeting&) {
      links[index]->ask(TryCommit{}, [this](const Told& told) {
        checked.push_back(std::holds_alternative<CommitTook>(told));
      });
    };
    links.push_back(start_process(host).make_link(host.context().config, 0,
                                                  {ask, [](const Error&) {}}, {.looks = true}));
    links.back()->open();
  }
  bool passes_check() {
    checked.clear();
    start_check();
    EXPECT_TRUE(advance_until([this] { return !checked.empty(); }));
    return checked == std::vector{true};
  }

  CasServer server{sim};
  Host& host = sim.add_host({"postgresql://app@db/app?max_timeout=1h"});
  std::vector<std::unique_ptr<Link>> links;
  std::vector<bool> checked;
};

TEST_F(CasCalls, ACommandForTheDatabaseEndsIfTheServerIsSilent) {
  server.write_delay = 1h;
  EXPECT_FALSE(change_failover_settings(start_process(host), host.context(), FailoverSettings{}));
  EXPECT_LT(sim.now(), 2min);
}

TEST_F(CasCalls, ASilentConnectionCostsAHolderOnlyOneRenewal) {
  const auto held = take("a", 100s).value();
  const std::string granted = server.read("lock/a").version;
  server.write_delay = 1h;
  advance(21s);
  server.write_delay = {};
  EXPECT_TRUE(advance_until([&] { return server.read("lock/a").version != granted; }, 20s));
}

// The link always has a renewal of another lock in flight, whose reply precedes a new handshake.
TEST_F(CasCalls, RepliesForOtherLocksDoNotKeepALinkWithALostCall) {
  Process& process = start_process(host);
  const auto acquire = [&](const std::string& name) {
    return process.lease_source().acquire({.name = name, .timeout = 5s, .wait = 20s}, {}, {});
  };
  std::vector<LeasePointer> others;
  while (others.size() < 20) {
    others.push_back(acquire(std::to_string(others.size())).value());
    advance(30ms);
  }
  const auto held = acquire("a").value();
  server.write_delay = 1h;
  sim.after(100us, [this] { server.write_delay = {}; });
  sim.network.added_round_trip = 200ms;
  EXPECT_FALSE(held->release(1s));
  EXPECT_TRUE(acquire("a"));
  EXPECT_TRUE(std::ranges::all_of(others, [](const auto& other) { return other->holds(); }));
}

// The renewals of the other locks keep the connection busy, so each call of the release must wait.
TEST_F(CasCalls, ACallThatWaitsForOtherCallsIsNotMistakenForSilence) {
  route_cas_links(sim, server, CasCallOrder::one_at_a_time);
  for (const int locks : {2, 3, 5}) {
    for (auto held_for = 100s; held_for < 160s; held_for += 5s) {
      const std::string prefix = std::to_string(locks) + "-" + std::to_string(held_for.count());
      SCOPED_TRACE(prefix);
      Process& process = start_process(host);
      std::deque<LeasePointer> held;
      for (int lock = 0; lock < locks; ++lock) {
        const LeaseOptions options{.name = prefix + std::to_string(lock), .timeout = 60s};
        held.push_back(process.lease_source().acquire(options, {}, {}).value());
      }
      sim.network.added_round_trip = 17000ms / locks;
      sim.network.time_to_connect = 1min;
      advance(held_for);
      EXPECT_TRUE(held.back()->release(1min));
      EXPECT_TRUE(held.front()->holds());
      sim.network.added_round_trip = sim.network.time_to_connect = {};
      held.clear();
      process.exit();
    }
  }
}

TEST_F(CasCalls, AReleaseWaitsForASlowStoreAfterARenewalHasLostItsRaces) {
  auto held = take("a", 60s).value();
  sim.network.added_round_trip = 700ms;
  for (int rewrites = 0; rewrites < 100; ++rewrites) {
    const CasRead stored = server.read("lock/a");
    ASSERT_TRUE(server.write({.key = "lock/a",
                              .version = stored.version,
                              .lineage = stored.lineage,
                              .text = stored.text}));
    advance(300ms);
  }
  ASSERT_TRUE(held->holds());
  ASSERT_TRUE(server.read("lock/a").text.contains(";h="));
  held.reset();
  EXPECT_FALSE(server.read("lock/a").text.contains(";h="));
}

TEST_F(CasCalls, ManyChecksPassTogetherAndLeaveNothing) {
  for (int started = 0; started < 50; ++started) {
    start_check();
  }
  advance(10s);
  EXPECT_EQ(checked, std::vector(50, true));
  EXPECT_EQ(server.read("check").version, "");
  EXPECT_EQ(server.read("root").version, "");
}

TEST_F(CasCalls, TheNextCheckRemovesTheKeyOfOneThatFailed) {
  server.cancels_commits = true;
  EXPECT_FALSE(passes_check());
  EXPECT_FALSE(passes_check());
  EXPECT_TRUE(server.list({}).keys.empty());
  server.cancels_commits = false;
  EXPECT_TRUE(passes_check());
  EXPECT_EQ(server.read("check").version, "");
}

TEST_F(CasCalls, TheCheckFailsIfTheRegistryHasNoRoomForANewName) {
  ASSERT_TRUE(take("a", 9s).value()->release(9s));
  RegistryShard shard;
  while (shard.entries.size() < kShardEntriesMax - 1) {
    shard.entries[std::to_string(shard.entries.size())];
  }
  ASSERT_TRUE(server.write({"registry/0", "", {}, shard_text(shard)}));
  EXPECT_TRUE(passes_check());
  shard.entries["last"];
  ASSERT_TRUE(server.write({"registry/1", "", {}, shard_text(shard)}));
  EXPECT_FALSE(passes_check());
}

// The parameters are the timeout in seconds, the number of calls that fit into it, and whether
// reads are slow too.
class SlowCasCalls : public CasCalls,
                     public testing::WithParamInterface<std::tuple<int, int, bool>> {
 protected:
  void slow_down() {
    server.write_delay = Nanoseconds(timeout) / std::get<1>(GetParam());
    server.read_delay = std::get<2>(GetParam()) ? server.write_delay : 0s;
  }

  // `run` stops its command when a tenth of the lease is left.
  void keep_and_release(const LeasePointer& lease) {
    for (int step = 0; step < 300; ++step) {
      ASSERT_GT(lease->remaining(), Nanoseconds(timeout) / 10) << "at step " << step;
      advance(Nanoseconds(timeout) / 100);
    }
    EXPECT_TRUE(lease->release(timeout));
  }

  const std::chrono::seconds timeout{std::get<0>(GetParam())};
};

TEST_P(SlowCasCalls, ALockIsKeptWhenTheyBegin) {
  const auto held = take("a", timeout).value();
  slow_down();
  keep_and_release(held);
}

TEST_P(SlowCasCalls, ALockIsReleasedWhenTheyBegin) {
  const auto held = take("a", timeout).value();
  advance(timeout / 5 - 1s);
  slow_down();
  advance(2s);
  EXPECT_TRUE(held->release(timeout));
}

TEST_P(SlowCasCalls, ANewNameAndAKnownOneAreAcquired) {
  slow_down();
  for (const char* name : {"a", "b", "b"}) {
    const auto held = take(name, timeout);
    ASSERT_TRUE(held) << name << ": " << held.error().text;
    keep_and_release(*held);
  }
}

class SlowCasCallsWithWaiters : public SlowCasCalls {};

TEST_P(SlowCasCallsWithWaiters, WaitersDoNotCostTheHolderItsLockAndAreServed) {
  const auto granted = std::make_shared<std::deque<LeasePointer>>();
  granted->push_back(take("a", timeout).value());
  constexpr std::size_t kWaiters = 3;
  for (std::size_t started = 0; started < kWaiters; ++started) {
    start_process(host).lease_source().start_acquire(
        {.name = "a", .timeout = timeout}, {}, {}, [weak = std::weak_ptr(granted)](auto lease) {
          if (const auto all = weak.lock(); all && lease) {
            all->push_back(std::move(*lease));
          }
        });
  }
  advance(3s);
  slow_down();
  for (std::size_t served = 0; served <= kWaiters; ++served) {
    ASSERT_TRUE(advance_until([&] { return granted->size() > served; }, 3 * timeout)) << served;
    ASSERT_NO_FATAL_FAILURE(keep_and_release((*granted)[served])) << served;
  }
}

INSTANTIATE_TEST_SUITE_P(Each, SlowCasCallsWithWaiters,
                         testing::Combine(testing::Values(30, 120), testing::Values(6),
                                          testing::Bool()));
INSTANTIATE_TEST_SUITE_P(Each, SlowCasCalls,
                         testing::Combine(testing::Values(30, 240), testing::Values(6, 11, 45),
                                          testing::Bool()));

}  // namespace
}  // namespace dexlock::sim::cas_slow_test
