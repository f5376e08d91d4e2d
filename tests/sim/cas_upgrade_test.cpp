// The upgrade of a PostgreSQL table, and prune in both formats, with the shipped client in virtual
// time.
#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "client/admin/admin.hpp"
#include "client/admin/table_upgrade.hpp"
#include "client/backends/cas/rules/stored_lock.hpp"
#include "scripted.hpp"
#include "sim/cas/simulated_cas_store.hpp"

namespace dexlock::sim::cas_upgrade_test {
namespace {

using namespace std::chrono_literals;

class CasUpgrade : public Scripted {
 protected:
  static CasServer postgresql_in(Simulation& simulation) {
    simulation.scenario.cas = CasFlavor::postgresql;
    return CasServer(simulation);
  }

  void SetUp() override {
    route_cas_links(sim, server);
    server.form_group({.longest = 5min});
    ASSERT_EQ(next_token("a"), 1U);
  }

  Host& host() { return sim.add_host({"postgresql://app@db/app"}); }
  Result<LeasePointer> take(const std::string& name) {
    return start_process(host()).lease_source().acquire({.name = name, .timeout = 9s, .wait = 400s},
                                                        {}, {});
  }
  // Returns zero if the lock is refused.
  std::uint64_t next_token(const std::string& name) {
    const auto lease = take(name);
    const std::uint64_t token = lease ? (*lease)->token() : 0;
    EXPECT_TRUE(!lease || (*lease)->release(9s));
    return token;
  }
  Result<bool> upgrade() {
    Host& admin = host();
    const auto done = upgrade_table(start_process(admin), admin.context());
    return done ? Result<bool>(done->has_changed) : std::unexpected(done.error());
  }
  std::size_t prune() {
    Host& admin = host();
    const auto plan = prepare_pruning(start_process(admin), admin.context(), {.idle = 0s});
    return plan.value()->run().value().removed;
  }
  // The next holder must wait for one that the deleted row may have had.
  void expect_safe_deletion(const std::string& name) {
    const std::uint64_t token = next_token(name);
    server.delete_lock(name);
    const Nanoseconds began = sim.now();
    EXPECT_GT(next_token(name), token);
    EXPECT_GT(sim.now() - began, 9s);
  }
  void put(const std::string& key, const std::string& text) {
    const CasRead seen = server.read(key);
    ASSERT_TRUE(server.write({key, seen.version, seen.lineage, text}));
  }
  CasRoot root() const { return parse_root(server.read("root").text).value(); }
  RegistryShard shard_of(const std::string& name) const {
    return parse_shard(server.read(registry_place_of_lock(name).key).text).value();
  }
  bool has_key(const std::string& key) const { return !server.read(key).version.empty(); }

  CasServer server = postgresql_in(sim);
};

TEST_F(CasUpgrade, KeepsTheTokensAndLeavesTheShardsAloneAfterward) {
  EXPECT_FALSE(has_key("entry/61"));
  const Nanoseconds began = sim.now();
  ASSERT_EQ(upgrade(), true);
  EXPECT_GE(sim.now() - began, 15s);
  EXPECT_TRUE(shard_of("a").entries.empty());
  EXPECT_EQ(next_token("a"), 2U);
  const std::uint64_t serial = shard_of("new").serial;
  EXPECT_EQ(next_token("new"), 1U);
  EXPECT_EQ(shard_of("new").serial, serial);
  EXPECT_EQ(upgrade(), false);
  expect_safe_deletion("a");
  expect_safe_deletion("new");
}

TEST_F(CasUpgrade, TheFirstGrantOfANameTakesTwoWrites) {
  ASSERT_TRUE(upgrade());
  const std::uint64_t before = sim.counts.of(Seen::cas_writes);
  const auto lease = take("b");
  ASSERT_TRUE(lease);
  EXPECT_EQ(sim.counts.of(Seen::cas_writes) - before, 2U);
  EXPECT_TRUE(has_key("entry/62"));
}

TEST_F(CasUpgrade, KeepsTheEntryOfADeletedLock) {
  server.delete_lock("a");
  ASSERT_TRUE(upgrade());
  const Nanoseconds began = sim.now();
  EXPECT_GT(next_token("a"), 1U);
  EXPECT_GT(sim.now() - began, 9s);
  EXPECT_EQ(prune(), 1U);
  EXPECT_TRUE(shard_of("a").entries.empty());
}

TEST_F(CasUpgrade, ALockThatHasMovedStaysClosedAfterADeletion) {
  Host& from = host();
  Host& to = add_host(start_group(3));
  Remarks remarks;
  migrate_locks(start_process(from), from.context(), to.context(), {}, {"a"}, remarks,
                [](const std::string&, const auto& outcome) { EXPECT_TRUE(outcome); });
  const Gate before = parse_stored_lock(server.read("lock/a").text)->durable.value->gate;
  ASSERT_TRUE(upgrade());
  server.delete_lock("a");
  const auto refused = take("a");
  ASSERT_FALSE(refused);
  EXPECT_TRUE(refused.error().text.contains(before.note.substr(0, 30))) << refused.error().text;
}

TEST_F(CasUpgrade, KeepsAHolderAndRecordsItsSpan) {
  const auto held =
      start_process(host()).lease_source().acquire({.name = "a", .timeout = 100s}, {}, {});
  ASSERT_TRUE(held);
  ASSERT_TRUE(upgrade());
  EXPECT_EQ(root().spans.value().longest, 100s);
  advance(2min);
  EXPECT_TRUE((*held)->holds());
}

TEST_F(CasUpgrade, RecordsTheSpanOfAGrantThatArrivesAfterItsSearch) {
  const LeaseSource source = start_process(host()).lease_source();
  ASSERT_TRUE(source.acquire({.name = "a", .timeout = 9s}, {}, {}).value()->release(9s));
  server.write_delay = 20s;
  LeasePointer late;
  source.start_acquire({.name = "a", .timeout = 200s}, {}, {},
                       [&late](auto granted) { late = std::move(granted.value()); });
  advance(100ms);
  server.write_delay = {};
  ASSERT_TRUE(upgrade());
  ASSERT_TRUE(advance_until([&late] { return late != nullptr; }));
  EXPECT_EQ(root().spans.value().longest, 200s);
}

TEST_F(CasUpgrade, ReportsNoSuccessWhileAStandbyIsBehind) {
  server.replication = CasStore::Replication::behind;
  EXPECT_FALSE(upgrade());
  EXPECT_EQ(root().upgrade, "");
  server.replication = CasStore::Replication::complete;
  server.after_write = [this] { server.replication = CasStore::Replication::behind; };
  EXPECT_FALSE(upgrade());
  server.after_write = nullptr;
}

TEST_F(CasUpgrade, ReportsHiddenStandbysAndStaysSafeIfAFailoverLosesItsEnd) {
  server.replication = CasStore::Replication::unknown;
  Host& admin = host();
  EXPECT_TRUE(upgrade_table(start_process(admin), admin.context()).value().has_hidden_standbys);
  server.fail_over();
  expect_safe_deletion("a");
}

TEST_F(CasUpgrade, RestoredRecoversTheFormatAndTheGenerationOfALostRoot) {
  ASSERT_TRUE(upgrade());
  Host& admin = host();
  ASSERT_TRUE(declare_restored(start_process(admin), admin.context(), 0));
  const std::uint64_t token = next_token("a");
  server.delete_lock("a");
  const CasRead seen = server.read("root");
  ASSERT_TRUE(server.write({"root", seen.version, seen.lineage, std::nullopt}));
  ASSERT_TRUE(declare_restored(start_process(admin), admin.context(), 0));
  EXPECT_EQ(root().upgrade, kUpgradeDecided);
  EXPECT_GT(make_token(Epoch{1}, (root().generation - 1) * kGenerationGap).value, token);
}

// The parameter is the number of writes that take effect before the command fails.
class InterruptedCasUpgrade : public CasUpgrade, public testing::WithParamInterface<int> {};

TEST_P(InterruptedCasUpgrade, LeavesTheLocksSafeAndCanBeRepeated) {
  ASSERT_EQ(next_token("b"), 1U);
  int writes = 0;
  server.after_write = [&] { server.cancels_commits = ++writes >= GetParam(); };
  EXPECT_FALSE(upgrade());
  server.after_write = nullptr;
  server.cancels_commits = false;
  EXPECT_EQ(next_token("b"), 2U);
  expect_safe_deletion("a");
  EXPECT_TRUE(upgrade());
  EXPECT_TRUE(shard_of("b").is_closed && shard_of("b").entries.empty());
  expect_safe_deletion("b");
}

// It writes 16 shards, a key and a shard for each lock, and the root three times.
INSTANTIATE_TEST_SUITE_P(EveryWrite, InterruptedCasUpgrade, testing::Range(1, 24));

// The parameter says whether the table is upgraded.
class CasPrune : public CasUpgrade, public testing::WithParamInterface<bool> {
 protected:
  void SetUp() override {
    CasUpgrade::SetUp();
    ASSERT_TRUE(!GetParam() || upgrade());
  }
  void TearDown() override {
    server.after_write = nullptr;
    CasUpgrade::TearDown();
  }

  // Rewrites `key` right after prune has marked the lock.
  void change_after_mark(const std::string& key, const std::function<void(RegistryShard&)>& how) {
    server.after_write = [=, this, is_done = false]() mutable {
      if (!std::exchange(is_done, true)) {
        RegistryShard shard = parse_shard(server.read(key).text).value();
        how(shard);
        put(key, shard_text(shard));
      }
    };
  }

  const RegistryPlace place = registry_place_of_lock("a");
};

TEST_P(CasPrune, LeavesNoKeyAndKeepsTheTokensIncreasing) {
  EXPECT_EQ(prune(), 1U);
  EXPECT_FALSE(has_key("lock/a") || has_key("entry/61"));
  const Nanoseconds began = sim.now();
  EXPECT_GT(next_token("a"), 1U);
  EXPECT_LT(sim.now() - began, 3s);
}

TEST_P(CasPrune, RepeatsAShardThatAnotherLockHasChanged) {
  change_after_mark(place.key, [](RegistryShard& shard) { ++shard.serial; });
  EXPECT_EQ(prune(), 1U);
}

TEST_P(CasPrune, KeepsALockThatHasRegisteredSinceItsMark) {
  const std::string key = GetParam() ? place.own_key : place.key;
  change_after_mark(key, [this](RegistryShard& shard) { register_lock(shard, place.entry, {}); });
  EXPECT_EQ(prune(), 0U);
  EXPECT_TRUE(parse_shard(server.read(key).text).value().entries.contains(place.entry));
}

INSTANTIATE_TEST_SUITE_P(BothFormats, CasPrune, testing::Bool());

}  // namespace
}  // namespace dexlock::sim::cas_upgrade_test
