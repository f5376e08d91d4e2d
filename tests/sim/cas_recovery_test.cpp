// What operators do to a PostgreSQL database, with the shipped client in virtual time.
#include <gtest/gtest.h>

#include <any>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "client/admin/admin.hpp"
#include "client/backends/cas/rules/safe_wait.hpp"
#include "scripted.hpp"
#include "sim/cas/simulated_cas_store.hpp"

namespace dexlock::sim::cas_recovery_test {
namespace {

using namespace std::chrono_literals;
using Replication = CasStore::Replication;

class CasRecovery : public Scripted {
 protected:
  static CasServer postgresql_in(Simulation& simulation) {
    simulation.scenario.cas = CasFlavor::postgresql;
    return CasServer(simulation);
  }

  // The root has the first format, which several tests expect to stay as it is.
  void SetUp() override {
    route_cas_links(sim, server);
    server.form_group({.longest = 60s});
    ASSERT_EQ(next_token(), 1U);
  }

  Host& host(const std::string& max_timeout = "60s") {
    return sim.add_host({"postgresql://app@db/app?max_timeout=" + max_timeout});
  }
  Result<LeasePointer> take(Host& on, std::chrono::seconds timeout = 9s) {
    return start_process(on).lease_source().acquire({.name = "a", .timeout = timeout, .wait = 200s},
                                                    {}, {});
  }
  // Returns zero if the lock is refused.
  std::uint64_t next_token(const std::string& max_timeout = "60s") {
    const auto lease = take(host(max_timeout));
    const std::uint64_t token = lease ? (*lease)->token() : 0;
    EXPECT_TRUE(!lease || (*lease)->release(9s));
    return token;
  }
  Result<void> change(const FailoverSettings& settings) {
    Host& admin = host("5m");
    return change_failover_settings(start_process(admin), admin.context(), settings);
  }
  Result<void> raise_to(Epoch epoch) {
    Host& admin = host();
    return raise_epoch(start_process(admin), admin.context(), epoch);
  }
  bool migrate(Host& from, Host& to) {
    bool done = false;
    Remarks remarks;
    migrate_locks(
        start_process(from), from.context(), to.context(), {}, {"a"}, remarks,
        [&done](const std::string&, const auto& outcome) { done = outcome && outcome->done; });
    return done;
  }
  void put(const std::string& key, const std::string& text) {
    const CasRead seen = server.read(key);
    ASSERT_TRUE(server.write({key, seen.version, seen.lineage, text}));
  }
  CasRoot root() const { return parse_root(server.read("root").text).value(); }
  auto lock() const { return parse_stored_lock(server.read("lock/a").text).value(); }
  bool has_first_format() const { return server.read("root").text.starts_with("dex-lock-root-1 "); }

  CasServer server = postgresql_in(sim);
};

TEST_F(CasRecovery, AHolderKeepsItsLockWhileTheEpochIsRaised) {
  const auto held = take(host());
  ASSERT_TRUE(held);
  ASSERT_TRUE(raise_to(Epoch{2048}));
  advance(30s);
  EXPECT_TRUE((*held)->holds());
  EXPECT_TRUE((*held)->release(9s));
  EXPECT_GT(next_token(), make_token(Epoch{2048}, 0).value);
  EXPECT_FALSE(has_first_format());
}

TEST_F(CasRecovery, NeitherAFailoverNorADeletionUndoesARaisedEpoch) {
  ASSERT_TRUE(raise_to(Epoch{3}));
  server.fail_over();
  const std::uint64_t first = next_token();
  EXPECT_GT(first, make_token(Epoch{3}, 0).value);
  server.delete_lock("a");
  EXPECT_GT(next_token(), first);
}

TEST_F(CasRecovery, TheEpochIsRaisedOnlyIfTheStandbysAreKnownToFollow) {
  for (const Replication state : {Replication::behind, Replication::unknown}) {
    server.replication = state;
    EXPECT_FALSE(raise_to(Epoch{3}));
    EXPECT_TRUE(has_first_format());
  }
}

TEST_F(CasRecovery, ALockDoesNotLeaveItsOldServersWhileAStandbyIsBehind) {
  Host& native = add_host(start_group(3));
  ASSERT_TRUE(migrate(host(), native));
  server.replication = Replication::behind;
  EXPECT_FALSE(migrate(native, host()));
  EXPECT_TRUE(take(native));
}

TEST_F(CasRecovery, InspectionChangesNothingEvenAfterAFailover) {
  server.fail_over();
  const auto writes = sim.counts.of(Seen::cas_writes);
  Host& admin = host("5m");
  const auto inspector = make_inspector(start_process(admin), admin.context(), {});
  EXPECT_TRUE(inspector->lock("a").value().lock.is_held());
  EXPECT_EQ(sim.counts.of(Seen::cas_writes), writes);
  const auto versions = [this] {
    return std::pair(server.read("root").version, server.read("lock/a").version);
  };
  const auto before = versions();
  examine_servers(start_process(admin), admin.context().config, {}, {}, [](const auto&) {});
  EXPECT_EQ(versions(), before);
  EXPECT_LE(sim.counts.of(Seen::cas_writes), writes + 3) << "only the write check may write";
  EXPECT_EQ(server.read("check").version, "");
}

TEST_F(CasRecovery, AFailoverNeedsNoWaitUntilTheDeclarationIsWithdrawn) {
  ASSERT_TRUE(change({.lossless = true}));
  const auto held = take(host());
  ASSERT_TRUE(held);
  server.fail_over();
  advance(30s);
  EXPECT_TRUE((*held)->holds());
  ASSERT_TRUE(change({.lossless = false}));
  EXPECT_TRUE(root().settled);
  advance(30s);
  EXPECT_TRUE((*held)->holds());
  server.fail_over();
  advance(10s);
  EXPECT_FALSE(root().settled);
  EXPECT_EQ(root().longest, 60s);
}

TEST_F(CasRecovery, WithTheDeclarationAHandoverCountsOnlyWhenItIsReplicated) {
  ASSERT_TRUE(change({.lossless = true}));
  const auto held = take(host());
  ASSERT_TRUE(held);
  LeasePointer next;
  start_process(host()).lease_source().start_acquire(
      {.name = "a", .timeout = 9s}, {}, {},
      [&next](auto granted) { next = std::move(granted.value()); });
  advance(4s);
  server.cancels_commits = true;
  static_cast<void>((*held)->release(2s));
  advance(1s);
  EXPECT_GT(lock().durable.value->count, (*held)->token());
  EXPECT_FALSE(next);
  server.cancels_commits = false;
  EXPECT_TRUE(advance_until([&next] { return next != nullptr; }));
}

TEST_F(CasRecovery, ASecondLinkAlsoReplicatesAHandoverBeforeItReportsIt) {
  ASSERT_TRUE(change({.lossless = true}));
  const auto held = take(host());
  ASSERT_TRUE(held);
  Process& waiter = start_process(host());
  std::any shared;
  const auto ask_on_new_link = [&](const Request& request) {
    std::optional<Reply> reply;
    std::unique_ptr<Link> link;
    const auto send = [&](const LinkGreeting&) {
      link->request({root().group, root().incarnation, Epoch{1}}, "a", request,
                    [&](const Reply& got) { reply = got; });
    };
    link = waiter.make_link(waiter.host().context().config, 0, {send, [](const Error&) {}},
                            {.shared = &shared});
    link->open();
    EXPECT_TRUE(advance_until([&] { return reply.has_value(); }));
    return reply && std::holds_alternative<Answer>(*reply);
  };
  ASSERT_TRUE(
      ask_on_new_link(Post{{.number = 1, .claim = {{"next"}}, .terms = {9s, 0s, 3s}, .ttl = 60s}}));
  advance(2s);
  ASSERT_TRUE((*held)->release(2s));
  ASSERT_NE(lock().durable.value->find(ClientId{"next"}), nullptr);
  server.cancels_commits = true;
  EXPECT_FALSE(ask_on_new_link(Read{}));
}

TEST_F(CasRecovery, AGrantThatOutlastsALoweringRaisesTheWaitAgain) {
  const LeaseSource source = start_process(host("10m")).lease_source();
  server.write_delay = 20s;
  ASSERT_TRUE(source.acquire({.name = "a", .timeout = 500s}, {}, {}).value()->release(200s));
  LeasePointer late;
  source.start_acquire({.name = "a", .timeout = 500s}, {}, {},
                       [&late](auto granted) { late = std::move(granted.value()); });
  advance(1s);
  server.write_delay = {};
  ASSERT_TRUE(change({.wait = 20s}));
  ASSERT_TRUE(advance_until([&late] { return late != nullptr; }));
  EXPECT_EQ(root().longest, 10min);
}

TEST_F(CasRecovery, TheWaitIsLoweredOnlyAfterLongerLeasesAndCachedRoots) {
  const auto held = take(host(), 50s);
  ASSERT_TRUE(held);
  EXPECT_TRUE(change({.wait = 20s}).error().text.contains("the lock a has a holder"));
  ASSERT_TRUE((*held)->release(9s));
  Nanoseconds began = sim.now();
  ASSERT_TRUE(change({.wait = 20s}));
  EXPECT_GE(sim.now() - began, 15s);
  EXPECT_TRUE(has_first_format());
  server.fail_over();
  began = sim.now();
  EXPECT_GT(next_token("20s"), kGenerationGap);
  EXPECT_GE(sim.now() - began, 20s);
  EXPECT_LT(sim.now() - began, 30s);
}

TEST_F(CasRecovery, ALongLeaseOnACachedRootStopsTheLowering) {
  const LeaseSource source = start_process(host()).lease_source();
  ASSERT_TRUE(source.acquire({.name = "a", .timeout = 9s}, {}, {}).value()->release(9s));
  LeasePointer late;
  sim.after(8s, [&] {
    source.start_acquire({.name = "a", .timeout = 50s}, {}, {},
                         [&late](auto granted) { late = std::move(granted.value()); });
  });
  EXPECT_FALSE(change({.wait = 20s}));
  EXPECT_TRUE(late);
  EXPECT_EQ(root().longest, 60s);
  EXPECT_TRUE(has_first_format());
}

TEST_F(CasRecovery, AHolderWithAHigherMaxTimeoutStopsTheLowering) {
  const auto held = take(host());
  EXPECT_TRUE(change({.wait = 20s}).error().text.contains("higher max_timeout"));
  EXPECT_EQ(root().longest, 60s);
}

TEST_F(CasRecovery, AWaitInProgressIsNeverShortened) {
  sim.after(5s, [this] { server.fail_over(); });
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_TRUE(change({.wait = 20s}).error().text.contains("in progress"));
    EXPECT_EQ(root().longest, 60s);
  }
}

// The wait has been lowered to 20 s, and the hosts have a max_timeout of 60 s.
class CasRaise : public CasRecovery {
 protected:
  void SetUp() override {
    CasRecovery::SetUp();
    ASSERT_TRUE(change({.wait = 20s}));
  }

  Result<LeasePointer> try_long(const std::string& name = "long") {
    return start_process(host()).lease_source().acquire({.name = name, .timeout = 50s, .wait = 10s},
                                                        {}, {});
  }
  void start_long(const LeaseSource& source, LeasePointer& lease) {
    source.start_acquire({.name = "a", .timeout = 50s}, {}, {},
                         [&lease](auto granted) { lease = std::move(granted).value_or(nullptr); });
  }
  std::string refusal() {
    const auto lease = try_long();
    return lease ? "granted" : lease.error().text;
  }
};

TEST_F(CasRaise, ALongLeaseIsGrantedOnlyWhenAFailoverKeepsTheRaise) {
  server.replication = Replication::behind;
  LeasePointer first;
  start_long(start_process(host()).lease_source(), first);
  advance(30s);
  EXPECT_FALSE(first);
  EXPECT_EQ(root().longest, 60s);
  EXPECT_TRUE(refusal().contains("a standby is behind"))
      << "the second client did not raise the wait";
  server.replication = Replication::complete;
  ASSERT_TRUE(advance_until([&first] { return first != nullptr; }, 10s));
  server.replication = Replication::behind;
  EXPECT_TRUE(try_long()) << "the raise is confirmed only once";
  server.fail_over();
  EXPECT_EQ(root().longest, 60s);
}

TEST_F(CasRaise, ALeaseThatFitsTheOldWaitIsNotDelayed) {
  server.replication = Replication::behind;
  Nanoseconds began = sim.now();
  EXPECT_GT(next_token(), 1U);
  EXPECT_LT(sim.now() - began, 500ms);
  EXPECT_EQ(root().longest, 60s);

  const LeaseSource source = start_process(host()).lease_source();
  LeasePointer waiter;
  start_long(source, waiter);
  advance(5s);
  began = sim.now();
  const auto held = source.acquire({.name = "a", .timeout = 2s, .wait = 5s}, {}, {});
  ASSERT_TRUE(held);
  EXPECT_LT(sim.now() - began, 1s);
  advance(30s);
  EXPECT_TRUE((*held)->holds());
}

TEST_F(CasRaise, OnlyAnOperatorCanVouchForADisconnectedStandby) {
  server.standbys = 0;
  EXPECT_TRUE(refusal().contains("a standby is disconnected"));
  ASSERT_TRUE(change({.wait = 60s}));
  EXPECT_TRUE(try_long());
}

TEST_F(CasRaise, AnOperatorVouchesOnlyForAnEarlierRaiseAndForHiddenStandbys) {
  server.replication = Replication::unknown;
  EXPECT_FALSE(change({.wait = 60s}));
  EXPECT_TRUE(refusal().contains("pg_read_all_stats"));
  server.replication = Replication::behind;
  EXPECT_FALSE(change({.wait = 60s}));
  EXPECT_FALSE(try_long());
  server.replication = Replication::unknown;
  ASSERT_TRUE(change({.wait = 60s}));
  EXPECT_TRUE(try_long());
}

TEST_F(CasRaise, TheRaiseOfAnOlderClientIsConfirmedToo) {
  server.replication = Replication::behind;
  put("root", root_text(covering(root(), 60s)));
  EXPECT_TRUE(refusal().contains("a standby is behind"));
}

TEST_F(CasRaise, ARaiseWhoseCommitWasCanceledIsNotConfirmed) {
  put("root", root_text(covering(root(), 60s)));
  server.cancels_commits = true;
  EXPECT_FALSE(try_long());
  EXPECT_EQ(safe_wait_in(root(), server.read("root")).value().wait, 20s);
}

TEST_F(CasRaise, ALosslessFailoverNeedsNoViewOfTheStandbys) {
  ASSERT_TRUE(change({.lossless = true}));
  server.replication = Replication::unknown;
  EXPECT_TRUE(try_long());
}

TEST_F(CasRecovery, ATableWhoseWaitWasNeverRaisedNeedsNoViewOfTheStandbys) {
  server.replication = Replication::unknown;
  EXPECT_TRUE(take(host(), 50s));
  EXPECT_EQ(server.read("safe-wait").version, "");
}

// The ticket arrives after the lowering and without a reply, and the lock is then handed to it.
TEST_F(CasRecovery, AHandoverToATicketThatOutlastedALoweringIsNotReported) {
  Process& waiter = start_process(host());
  std::unique_ptr<Link> link;
  bool is_open = false;
  link = waiter.make_link(
      waiter.host().context().config, 0,
      {[&is_open](const LinkGreeting&) { is_open = true; }, [](const Error&) {}}, {});
  link->open();
  ASSERT_TRUE(advance_until([&is_open] { return is_open; }));
  std::optional<Reply> reply;
  const auto send = [&](const Request& request) {
    reply.reset();
    link->request({root().group, root().incarnation, Epoch{1}}, "a", request,
                  [&reply](const Reply& got) { reply = got; });
  };
  const auto is_answered = [&] {
    return advance_until([&reply] { return reply.has_value(); }) &&
           std::holds_alternative<Answer>(*reply);
  };
  server.write_delay = 30s;
  send(Post{{.number = 1, .claim = {{"next"}}, .terms = {50s, 0s, 50s}, .ttl = 60s}});
  advance(1s);
  server.write_delay = {};
  ASSERT_TRUE(change({.wait = 20s}));
  server.replication = Replication::behind;
  server.cancels_commits = true;
  ASSERT_FALSE(is_answered());
  server.cancels_commits = false;
  ASSERT_EQ(lock().queue.size(), 1U);
  start_process(host("20s"))
      .lease_source()
      .start_acquire({.name = "a", .timeout = 9s}, {}, {}, [](const auto&) {});
  advance(2s);
  // That client hands the lock only to a ticket that it has seen refreshed.
  StoredLock refreshed = lock();
  ++refreshed.queue.front().ticket.refresh;
  ++refreshed.serial;
  const CasRead seen = server.read("lock/a");
  ASSERT_TRUE(server.write({"lock/a", seen.version, seen.lineage, stored_lock_text(refreshed)}));
  ASSERT_TRUE(advance_until(
      [this] { return lock().durable.value->find(ClientId{"next"}) != nullptr; }, 30s));
  send(Read{});
  EXPECT_FALSE(is_answered());
  server.replication = Replication::complete;
  advance(3s);
  send(Read{});
  EXPECT_TRUE(is_answered());
  EXPECT_EQ(root().longest, 60s);
}

TEST_F(CasRecovery, AMovedLockStaysClosedWithoutItsKeyUntilItMovesBack) {
  Host& native = add_host(start_group(3));
  ASSERT_TRUE(migrate(host(), native));
  server.delete_lock("a");
  EXPECT_TRUE(take(host()).error().text.contains("moved to group"));
  ASSERT_TRUE(migrate(native, host()));
  const std::uint64_t first = next_token();
  EXPECT_GT(first, 1U);
  server.delete_lock("a");
  EXPECT_GT(next_token(), first);
}

TEST_F(CasRecovery, PruneRemovesAHalfCreatedLock) {
  put("lock/half", std::string(kPlaceholderText));
  Host& admin = host();
  ASSERT_TRUE(prepare_pruning(start_process(admin), admin.context(), {}).value()->run());
  EXPECT_EQ(server.read("lock/half").version, "");
}

}  // namespace
}  // namespace dexlock::sim::cas_recovery_test
