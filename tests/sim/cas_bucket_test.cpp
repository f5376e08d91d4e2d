// Locks in a simulated S3 bucket, with the shipped client in virtual time.
#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/admin/admin.hpp"
#include "scripted.hpp"
#include "sim/cas/simulated_cas_store.hpp"

namespace dexlock::sim::cas_bucket_test {
namespace {

using namespace std::chrono_literals;

class CasBucket : public Scripted {
 protected:
  void SetUp() override { route_cas_links(sim, server); }

  Host& host() { return sim.add_host({kSimulatedBucket}); }
  static Result<LeasePointer> take(Process& process, std::chrono::seconds timeout = 30s) {
    return process.lease_source().acquire({.name = "a", .timeout = timeout, .wait = 200s}, {}, {});
  }
  // The lease appears in `granted` under the number of this request.
  Process& request(const std::string& name = "a") {
    Process& process = start_process(host());
    process.lease_source().start_acquire(
        {.name = name, .timeout = 30s}, {}, {},
        [weak = std::weak_ptr(granted), number = requests++](auto lease) {
          if (const auto all = weak.lock(); all && lease) {
            all->emplace(number, std::move(*lease));
          }
        });
    return process;
  }
  double calls_per_second() {
    const auto before = bucket.gets + bucket.puts;
    advance(300s);
    return static_cast<double>(bucket.gets + bucket.puts - before) / 300;
  }

  CasServer server{sim};
  SimulatedBucket& bucket = server.bucket;
  BucketQuirks& quirks = sim.scenario.bucket;
  std::size_t requests = 0;
  using Leases = std::map<std::size_t, LeasePointer>;
  std::shared_ptr<Leases> granted = std::make_shared<Leases>();
};

TEST_F(CasBucket, AnUncontendedCycleTakesTwoWrites) {
  Process& process = start_process(host());
  ASSERT_TRUE(take(process).value()->release(9s));
  bucket.gets = bucket.puts = 0;
  ASSERT_TRUE(take(process).value()->release(9s));
  EXPECT_EQ(bucket.gets, 0U);
  EXPECT_EQ(bucket.puts, 2U);
}

TEST_F(CasBucket, TheProbeOfANewProcessOverlapsWithItsReads) {
  ASSERT_TRUE(take(start_process(host())).value()->release(9s));
  sim.network.added_round_trip = 100ms;
  const Nanoseconds began = sim.now();
  ASSERT_TRUE(take(start_process(host())).value()->release(9s));
  EXPECT_LT(sim.now() - began, 450ms);
}

// Each reply takes a sixth of the timeout, and the delay begins at every phase of the renewals.
TEST_F(CasBucket, WaitersDoNotCostTheHolderItsLockWhenTheBucketBecomesSlow) {
  for (auto phase = 0ms; phase < 7s; phase += 100ms) {
    const std::string name = std::to_string(phase.count());
    std::vector<Process*> processes;
    for (int started = 0; started < 3; ++started) {
      processes.push_back(&request(name));
      advance(550ms);
    }
    const LeasePointer& holder = granted->at(requests - 3);
    advance(phase);
    sim.network.added_round_trip = 5s;
    EXPECT_FALSE(advance_until([&] { return holder->remaining() < 3s; }, 60s)) << name << " ms";
    sim.network.added_round_trip = {};
    std::ranges::for_each(processes, &Process::exit);
  }
}

TEST_F(CasBucket, WaitersMakeOneRequestASecondAndAreServedInOrder) {
  request();
  advance(5s);
  // Once there are tickets, each renewal first loses a race, which adds two calls in six seconds.
  const double holder = calls_per_second() + 2.0 / 6;
  for (const std::size_t waiters : {1U, 12U}) {
    while (requests <= waiters) {
      request();
      advance(2s);
    }
    const double each = (calls_per_second() - holder) / static_cast<double>(waiters);
    EXPECT_LT(each, 1.05) << waiters;
  }
  for (std::size_t next = 1; next < requests; ++next) {
    ASSERT_TRUE(granted->at(next - 1)->release(9s));
    ASSERT_TRUE(advance_until([&] { return granted->contains(next); }, 2100ms)) << next;
  }
}

TEST_F(CasBucket, WaitersKeepUpWithShortJobsAndSlowDownBehindALongOne) {
  std::vector<Process*> processes;
  const auto finish_job = [&] {
    ASSERT_TRUE(advance_until([&] { return !granted->empty(); }));
    const std::size_t number = granted->begin()->first;
    ASSERT_TRUE(granted->extract(number).mapped()->release(9s));
    processes[number]->exit();
  };
  while (requests < 5) {
    processes.push_back(&request());
  }
  // Both measurements have three waiters, and a holder that has waited too.
  advance(2min);
  finish_job();
  advance(5s);
  const double usual = calls_per_second();
  while (requests < 35) {
    processes.push_back(&request());
  }
  const Nanoseconds began = sim.now();
  for (int served = 0; served < 30; ++served) {
    finish_job();
  }
  EXPECT_LT(sim.now() - began, 8s);
  advance(5s);
  EXPECT_NEAR(calls_per_second(), usual, usual / 20);
}

TEST_F(CasBucket, HoldersKeepTheirLockAtOneWriteASecond) {
  quirks.limits_rate = true;
  while (requests < 10) {
    request();
  }
  for (std::size_t served = 0; served < requests; ++served) {
    ASSERT_TRUE(advance_until([&] { return !granted->empty(); }, 60s)) << served;
    const LeasePointer lease = std::move(granted->extract(granted->begin()).mapped());
    for (int second = 0; second < 120; ++second) {
      advance(1s);
      ASSERT_GT(lease->remaining(), 3s) << served << ' ' << second;
    }
    ASSERT_TRUE(lease->release(30s)) << served;
  }
}

TEST_F(CasBucket, ManyClientsProbeAtOnceAndLeaveOneObject) {
  quirks.needs_bare_etags = quirks.limits_rate = true;
  while (requests < 20) {
    request("lock" + std::to_string(requests));
  }
  ASSERT_TRUE(advance_until([&] { return granted->size() == requests; }, 60s));
  for (const auto& [key, object] : bucket.objects) {
    EXPECT_TRUE(key == "probe" || key == "root" || key.contains('/')) << key;
  }
}

TEST_F(CasBucket, ANewProcessRefusesAServerThatHasBegunToIgnoreACondition) {
  for (bool* quirk : {&quirks.ignores_if_match, &quirks.ignores_if_none_match}) {
    ASSERT_TRUE(take(start_process(host())).value()->release(9s));
    const std::string before = bucket.get("lock/a").etag;
    *quirk = true;
    const auto refused = take(start_process(host()));
    ASSERT_FALSE(refused);
    EXPECT_TRUE(refused.error().text.contains("ignores If-")) << refused.error().text;
    EXPECT_EQ(bucket.get("lock/a").etag, before);
    *quirk = false;
  }
}

TEST_F(CasBucket, AConflictDoesNotProveThatTheServerHonorsACondition) {
  for (bool* quirk : {&quirks.ignores_if_match, &quirks.ignores_if_none_match}) {
    quirks.conflict = 0;
    ASSERT_TRUE(take(start_process(host())).value()->release(9s));
    const std::string before = bucket.get("lock/a").etag;
    *quirk = true;
    quirks.conflict = 500'000;
    for (int attempt = 0; attempt < 20; ++attempt) {
      const auto refused = take(start_process(host()));
      ASSERT_FALSE(refused) << attempt;
      EXPECT_TRUE(refused.error().text.contains("ignores If-")) << refused.error().text;
    }
    EXPECT_EQ(bucket.get("lock/a").etag, before);
    *quirk = false;
  }
}

TEST_F(CasBucket, ConflictsDoNotDiscreditACorrectServer) {
  quirks.conflict = 300'000;
  for (int attempt = 0; attempt < 10; ++attempt) {
    bucket.remove("probe");
    const auto lease = take(start_process(host()), 150s);
    ASSERT_TRUE(lease) << lease.error().text;
    EXPECT_EQ(bucket.get("probe").text(), "dex-lock-probe-1 quoted");
    ASSERT_TRUE((*lease)->release(150s));
  }
}

TEST_F(CasBucket, AnIdleClientDoesNotRepeatATokenOfAnExpiredObject) {
  quirks.matches_absent = true;
  Process& idle = start_process(host());
  ASSERT_TRUE(take(idle).value()->release(9s));
  ASSERT_TRUE(take(start_process(host())).value()->release(9s));
  advance(11min);
  server.delete_lock("a");
  EXPECT_GT(take(idle).value()->token(), 2U);
}

TEST_F(CasBucket, RestoredWaitsOutAHolderThatAnOldVersionLacks) {
  ASSERT_TRUE(take(start_process(host()), 9s).value()->release(9s));
  const BucketObject old = bucket.get("lock/a");
  const auto forgotten = take(start_process(host()), 90s);
  ASSERT_TRUE(forgotten);
  bucket.objects["lock/a"] = old;
  Host& admin = host();
  ASSERT_TRUE(declare_restored(start_process(admin), admin.context(), 0));
  const Nanoseconds began = sim.now();
  EXPECT_GT(take(start_process(host())).value()->token(), (*forgotten)->token());
  EXPECT_GT(sim.now() - began, 90s);
  EXPECT_FALSE(change_failover_settings(start_process(admin), admin.context(), FailoverSettings{}));
}

}  // namespace
}  // namespace dexlock::sim::cas_bucket_test
