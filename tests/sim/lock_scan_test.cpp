// The scan behind every report, with the shipped links in virtual time.
#include "client/admin/lock_scan.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/backends/cas/rules/stored_lock.hpp"
#include "scripted.hpp"
#include "sim/cas/simulated_cas_store.hpp"
#include "unit/listed_locks.hpp"

namespace dexlock::sim::lock_scan_test {
namespace {

using namespace std::chrono_literals;

// This has the text of each state or fault, by the name of the lock.
using Report = std::map<std::string, std::string>;

class CasScan : public Scripted {
 protected:
  void start(CasFlavor flavor) {
    sim.scenario.cas = flavor;
    route_cas_links(sim, server.emplace(sim));
    host = &sim.add_host({flavor == CasFlavor::kubernetes
                              ? "kubernetes://locks"
                              : "postgresql://app@db/app?max_timeout=60s"});
    for (const char* name : {"jobs/a", "jobs/b", "order/1", "order/2", "order/3"}) {
      ASSERT_TRUE(take(name)->release(9s));
    }
    held = take("held");
    start_process(*host).lease_source().start_acquire({.name = "held", .timeout = 30s}, {}, {},
                                                      [](const auto&) {});
    advance(5s);
  }
  void TearDown() override {
    queries.reset();
    Scripted::TearDown();
  }

  LeasePointer take(const std::string& name) {
    return start_process(*host)
        .lease_source()
        .acquire({.name = name, .timeout = 30s, .wait = 9s}, {}, {})
        .value();
  }

  void connect() {
    queries.emplace(start_process(*host), host->context().config, std::nullopt,
                    QueryLimits{.answer = 8s, .connect = 8s, .is_strict = true});
    queries->connect();
  }

  // Sets `result`, and sets `calls` to the number of calls that the store has answered.
  Report scan(const std::string& pattern = "*") {
    const auto before = queries->server(0).link->progress();
    Report report;
    result = scan_locks(*queries, pattern, [&](const std::string& name, const auto& shown) {
               EXPECT_TRUE(report.empty() || report.rbegin()->first < name);
               report[name] = state_as_text(shown.at(0).state);
             }).at(0);
    calls = queries->server(0).link->progress() - before;
    return report;
  }

  void expect_same_as_reads(const Report& report) {
    for (const auto& [name, text] : report) {
      std::string read;
      queries->read(0, name, [&read](const Reply& reply) {
        read = state_as_text(std::get<Answer>(reply).state);
      });
      queries->settle();
      EXPECT_EQ(text, read) << name;
    }
  }

  std::optional<CasServer> server;
  Host* host = nullptr;
  LeasePointer held;
  std::optional<BlockingQueries> queries;
  ServerScan result;
  std::uint64_t calls = 0;
};

// A simulated page has two keys, and an empty page follows a full one.
TEST_F(CasScan, PostgresqlNeedsOneCallForEachPageOfThePrefix) {
  start(CasFlavor::postgresql);
  connect();
  const Report report = scan();
  EXPECT_EQ(report.size(), 6U);
  EXPECT_TRUE(result.listed);
  EXPECT_EQ(result.names, 6U);
  EXPECT_EQ(result.names_at_once, 0U);
  EXPECT_EQ(calls, 4U);
  expect_same_as_reads(report);
  EXPECT_EQ(scan("jobs/[b]").size(), 1U);
  EXPECT_EQ(calls, 2U);
}

TEST_F(CasScan, KubernetesReadsOnlyTheHeldLocks) {
  start(CasFlavor::kubernetes);
  connect();
  const Report report = scan();
  EXPECT_EQ(report.size(), 6U);
  EXPECT_EQ(calls, 5U);
  expect_same_as_reads(report);
}

TEST_F(CasScan, PlaceholdersAreRead) {
  start(CasFlavor::postgresql);
  ASSERT_TRUE(
      server->write({"lock/new", "", server->read("root").lineage, std::string(kPlaceholderText)}));
  connect();
  const Report report = scan();
  EXPECT_TRUE(report.contains("new"));
  expect_same_as_reads(report);
}

TEST_F(CasScan, LocksOfAnEarlierGenerationAreConverted) {
  start(CasFlavor::postgresql);
  connect();
  const Report before = scan();
  server->declare_restored();
  connect();
  const Report after = scan();
  EXPECT_EQ(calls, 4U);
  EXPECT_NE(after.at("jobs/a"), before.at("jobs/a"));
  expect_same_as_reads(after);
}

TEST_F(CasScan, LocksOfAnotherTimelineAreRead) {
  start(CasFlavor::postgresql);
  connect();
  server->fail_over();
  expect_same_as_reads(scan());
  EXPECT_TRUE(result.listed);
}

TEST_F(CasScan, ASlowStoreIsAwaitedWhilePagesArriveButASilentOneIsNot) {
  start(CasFlavor::kubernetes);
  connect();
  server->read_delay = 6s;
  EXPECT_EQ(scan().size(), 6U);
  EXPECT_TRUE(result.listed);
  server->read_delay = 1h;
  EXPECT_TRUE(scan().empty());
  EXPECT_FALSE(result.listed);
}

using GroupScan = Scripted;

TEST_F(GroupScan, ServersWithDifferentPagesAreMergedByName) {
  constexpr std::size_t kNames = 1300;
  Host& host = add_host(start_group(3, ServerType::ssh));
  BlockingQueries queries(start_process(host), host.context().config, std::nullopt,
                          {.answer = 8s, .connect = 8s});
  queries.connect();
  // The first server has every name, the second has every other one, and the third has few.
  const auto has_name = [](std::size_t server, std::size_t number) {
    return number % (server == 2 ? 500 : server + 1) == 0;
  };
  const auto proposer = queries.runtime().new_proposer_id();
  for (std::size_t server = 0; server < 3; ++server) {
    for (std::size_t number = 0; number < kNames; ++number) {
      if (has_name(server, number)) {
        queries.request(server, std::to_string(10'000 + number),
                        Prepare{.ballot = {1, 1, proposer, 0}}, [](const Reply&) {});
      }
    }
  }
  queries.settle();
  std::size_t number = 0;
  const auto scans = scan_locks(queries, "*", [&](const std::string& name, const auto& shown) {
    EXPECT_EQ(name, std::to_string(10'000 + number));
    EXPECT_EQ(shown.size(), 1U + has_name(1, number) + has_name(2, number)) << name;
    ++number;
  });
  EXPECT_EQ(number, kNames);
  EXPECT_TRUE(std::ranges::all_of(scans, &ServerScan::listed));
  EXPECT_EQ(scans[0].names_at_once, kNames);
}

TEST(ServerScanTest, WarnsAtHalfOfTheNamesThatAClientCanList) {
  EXPECT_FALSE(ServerScan{.names_at_once = 1'999'999}.limit_warning());
  EXPECT_EQ(ServerScan{.names_at_once = 2'000'000}.limit_warning().value().text,
            "has 2000000 lock names, and reports and prune fail above 4000000");
}

}  // namespace
}  // namespace dexlock::sim::lock_scan_test
