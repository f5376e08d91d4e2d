// The simulator with PostgreSQL or Kubernetes in place of lock servers.
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <stop_token>
#include <string>
#include <utility>

#include "base/digest.hpp"
#include "client/backends/cas/rules/stored_lock.hpp"
#include "scripted.hpp"
#include "sim/campaign.hpp"
#include "sim/cas/simulated_cas_store.hpp"

namespace dexlock::sim {
namespace {

TEST(SimulatedCasStore, FindsNothingAndReachesEveryFault) {
  Counts counts;
  for (const CasFlavor flavor : {CasFlavor::postgresql, CasFlavor::kubernetes}) {
    Campaign campaign({.cas = flavor});
    for (std::uint64_t seed = 1; seed <= 60; ++seed) {
      ASSERT_TRUE(campaign.run(seed))
          << cas_name(flavor) << " seed " << seed << ": " << campaign.finding()->text;
    }
    counts.add_all(campaign.counts());
  }
  EXPECT_EQ(counts.of(Seen::check_gave_up), 0U);
  for (const Seen what :
       {Seen::told_chosen, Seen::grants, Seen::beats_taken, Seen::evictions, Seen::losses,
        Seen::fast_chosen, Seen::inherited, Seen::pushes, Seen::freezes, Seen::records_pruned,
        Seen::hangs, Seen::machine_crashes, Seen::cas_races_lost, Seen::cas_late_calls,
        Seen::cas_deletions, Seen::cas_failovers, Seen::cas_restores, Seen::cas_upgrades,
        Seen::cas_dumps}) {
    EXPECT_GT(counts.of(what), 0U) << kSeenNames[static_cast<std::size_t>(what)];
  }
}

TEST(SimulatedCasStore, SwitchoversReachEveryRule) {
  Campaign campaign({.cas = CasFlavor::postgresql, .only_switchovers = true});
  for (std::uint64_t seed = 101; seed <= 125; ++seed) {
    ASSERT_TRUE(campaign.run(seed)) << "seed " << seed << ": " << campaign.finding()->text;
  }
  for (const Seen what :
       {Seen::cas_holders_resumed, Seen::cas_holders_continued, Seen::cas_spans_fixed,
        Seen::cas_announcements, Seen::cas_waits_shortened, Seen::locks_broken}) {
    EXPECT_GT(campaign.counts().of(what), 0U) << kSeenNames[static_cast<std::size_t>(what)];
  }
}

class ScriptedCasStore : public Scripted {
 protected:
  void SetUp() override { route_cas_links(sim, server); }

  Result<void> take_and_release(std::chrono::seconds timeout) {
    Process& process = start_process(sim.add_host({"kubernetes://locks"}));
    const auto lease = process.lease_source().acquire(
        {.name = "a", .timeout = timeout, .wait = std::chrono::seconds(20)}, {}, {});
    return lease ? (*lease)->release(timeout) : std::unexpected(lease.error());
  }

  CasServer server{sim};
};

// On a busy lock, some waiter refreshes its ticket during every access to the registry.
TEST_F(ScriptedCasStore, AGrantThatNeedsARegistrationIsNotStarved) {
  ASSERT_TRUE(take_and_release(std::chrono::seconds(10)));
  const std::string shard = registry_place(sha256_hex("a")).key;
  std::string version = server.read(shard).version;
  int rivals = 0;
  server.after_write = [&] {
    if (std::exchange(version, server.read(shard).version) != server.read(shard).version) {
      const CasRead seen = server.read("lock/a");
      rivals += server.write({"lock/a", seen.version, seen.lineage, seen.text}) ? 1 : 0;
    }
  };
  EXPECT_TRUE(take_and_release(std::chrono::seconds(30)));
  EXPECT_EQ(rivals, 1);
  server.after_write = nullptr;
}

// prune has read the lock, marked it and removed its entry, and is about to delete the key.
TEST_F(ScriptedCasStore, APruneThatOverlapsAnAcquisitionLeavesNoStandIn) {
  ASSERT_TRUE(take_and_release(std::chrono::seconds(30)));
  const RegistryPlace place = registry_place(sha256_hex("a"));
  const CasRead seen = server.read("lock/a");
  auto lock = parse_stored_lock(seen.text).value();
  RegistryShard shard = parse_shard(server.read(place.key).text).value();
  lock.registered = kBeingPruned;
  unregister_lock(shard, place.entry, lock.durable.value->count);
  const auto marked = server.write({"lock/a", seen.version, seen.lineage, stored_lock_text(lock)});
  const auto pruned =
      server.write({place.key, server.read(place.key).version, seen.lineage, shard_text(shard)});
  ASSERT_TRUE(marked && pruned);
  bool has_tried = false;
  server.after_write = [&] {
    if (server.read(place.key).version != *pruned && !std::exchange(has_tried, true)) {
      EXPECT_FALSE(server.write({"lock/a", *marked, seen.lineage, std::nullopt}));
    }
  };
  EXPECT_TRUE(take_and_release(std::chrono::seconds(30)));
  EXPECT_TRUE(has_tried);
  server.after_write = nullptr;
}

// Each lost race costs the store a write and a read, and takes that time from the holder.
TEST_F(ScriptedCasStore, AWaiterOnABusyLockDefersItsTicketAndStoresItLater) {
  using std::chrono::seconds;
  const auto source = [this] {
    return start_process(sim.add_host({"kubernetes://locks"})).lease_source();
  };
  const auto held = source().acquire({.name = "a", .timeout = seconds(600)}, {}, {});
  ASSERT_TRUE(held);
  const auto stored = [this] { return parse_stored_lock(server.read("lock/a").text).value(); };
  const auto rewrite = [this](const std::string& text) {
    const CasRead seen = server.read("lock/a");
    EXPECT_TRUE(server.write({"lock/a", seen.version, seen.lineage, text}));
  };
  auto lock = stored();
  lock.queue.push_back(
      {{.number = 1, .claim = {{"first"}}, .terms = {seconds(30)}, .ttl = seconds(600)}, "box"});
  rewrite(stored_lock_text(lock));

  const std::stop_source stop;
  source().start_acquire({.name = "a"}, {}, stop.get_token(),
                         [](const auto& granted) { EXPECT_FALSE(granted); });
  const auto write_as_rival = [&] {
    rewrite(server.read("lock/a").text);
    return false;
  };
  static_cast<void>(advance_until(write_as_rival, seconds(30)));
  EXPECT_EQ(stored().queue.size(), 1U);
  EXPECT_GT(sim.counts.of(Seen::cas_races_lost), 0U);
  EXPECT_LE(sim.counts.of(Seen::cas_races_lost), 30U);
  EXPECT_TRUE(advance_until([&] { return stored().queue.size() == 2; }, seconds(9)));
  stop.request_stop();
  advance(seconds(5));
}

class PlantedInCasStore : public testing::TestWithParam<std::pair<const char*, const char*>> {};

TEST_P(PlantedInCasStore, ErrorIsCaughtByTheJudgeOfItsRule) {
  const auto [name, judge] = GetParam();
  const auto plant = plant_named(name);
  ASSERT_TRUE(plant);
  PlantTrial trial;
  for (std::uint64_t seed = 1; seed <= 300 && !trial.caught; ++seed) {
    try_plant(*plant, seed, trial, judge);
  }
  EXPECT_TRUE(trial.caught);
}

INSTANTIATE_TEST_SUITE_P(Each, PlantedInCasStore,
                         testing::Values(std::pair{"cas-version-ignored", "holds"},
                                         std::pair{"cas-lost-taken-for-done", "grants"},
                                         std::pair{"cas-lost-taken-for-refused", "releases"},
                                         std::pair{"cas-deletion-not-awaited", "holds"},
                                         std::pair{"cas-granted-before-registering", "holds"},
                                         std::pair{"cas-floor-ignored", "tokens"},
                                         std::pair{"cas-timeline-ignored", "holds"},
                                         std::pair{"cas-settled-early", "holds"},
                                         std::pair{"cas-closed-entry-ignored", "tokens"},
                                         std::pair{"cas-closed-floor-ignored", "tokens"},
                                         std::pair{"cas-first-entry-dropped", "holds"},
                                         std::pair{"cas-table-ignored", "tokens"}));

}  // namespace
}  // namespace dexlock::sim
