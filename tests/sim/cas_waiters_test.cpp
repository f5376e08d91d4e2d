// The waiters of a lock in a compare-and-swap store, which all write to the key of its holder.
#include <gtest/gtest.h>

#include <chrono>
#include <cstddef>
#include <deque>
#include <memory>
#include <stop_token>
#include <string>
#include <tuple>
#include <utility>

#include "client/backends/cas/rules/stored_lock.hpp"
#include "client/ops/owner_operations.hpp"
#include "scripted.hpp"
#include "sim/cas/simulated_cas_store.hpp"

namespace dexlock::sim::cas_waiters_test {
namespace {

using namespace std::chrono_literals;

class CasWaiters : public Scripted {
 protected:
  void SetUp() override { route_cas_links(sim, server); }

  Process& request(std::chrono::milliseconds timeout) {
    Process& process = start_process(sim.add_host({"postgresql://app@db/app?max_timeout=1h"}));
    process.lease_source().start_acquire({.name = "a", .timeout = timeout}, {}, {},
                                         [weak = std::weak_ptr(granted)](auto lease) {
                                           if (const auto all = weak.lock(); all && lease) {
                                             all->push_back(std::move(*lease));
                                           }
                                         });
    advance(200ms);
    return process;
  }

  void rewrite(const auto& change) {
    const CasRead seen = server.read("lock/a");
    auto lock = parse_stored_lock(seen.text).value();
    change(lock);
    ++lock.serial;
    EXPECT_TRUE(server.write({"lock/a", seen.version, seen.lineage, stored_lock_text(lock)}));
  }

  CasServer server{sim};
  std::shared_ptr<std::deque<LeasePointer>> granted = std::make_shared<std::deque<LeasePointer>>();
};

TEST_F(CasWaiters, DeadOnesAddNothingToTheWaitForADeadHolder) {
  Process& holder = request(30s);
  request(30s).kill();
  holder.kill();
  rewrite([](auto& lock) {
    while (lock.queue.size() < 160) {
      QueuedTicket copy = lock.queue.back();
      copy.ticket.claim.client = ClientId{"dead" + std::to_string(++copy.ticket.number)};
      lock.queue.push_back(copy);
    }
  });
  request(30s);
  EXPECT_TRUE(advance_until([&] { return granted->size() == 2; }, 33s));
}

// A rival changes the key more often than the holder can read and write it.
TEST_F(CasWaiters, AReleaseThatKeepsLosingRacesIsNotGivenUp) {
  request(2min);
  sim.network.added_round_trip = 400ms;
  advance(30s);
  for (auto at = 0ms; at < 15s; at += 300ms) {
    sim.after(at, [this] { rewrite([](auto&) {}); });
  }
  granted->clear();
  EXPECT_TRUE(parse_stored_lock(server.read("lock/a").text).value().durable.value->is_free());
}

// Each waiter that gives up writes the unchanged record at a new ballot, as this rival does.
TEST_F(CasWaiters, AReleaseDoesNotPauseAfterLosingToWaitersThatGiveUp) {
  const auto write_back = [](StoredLock& lock) {
    ++lock.durable.promised.round;
    lock.durable.promised.proposer = {};
    lock.durable.accepted = lock.durable.promised;
  };
  sim.network.added_round_trip = 20ms;
  for (std::size_t served = 0; served < 10; ++served) {
    request(2min);
    ASSERT_TRUE(advance_until([&] { return granted->size() > served; }));
    for (auto at = 0ms; at < 1s; at += 10ms) {
      sim.after(at, [this, write_back] { rewrite(write_back); });
    }
    const Nanoseconds rivals_end = sim.now() + 1s;
    ASSERT_TRUE(granted->back()->release(30s));
    EXPECT_GT(sim.now(), rivals_end) << served;
    EXPECT_LT(sim.now(), rivals_end + 150ms) << served;
  }
}

TEST_F(CasWaiters, TheFirstWaiterPausesOnlyBrieflyWhenItsWithdrawalLosesRaces) {
  const auto is_empty = [this] {
    return parse_stored_lock(server.read("lock/a").text).value().queue.empty();
  };
  request(10min);
  sim.network.added_round_trip = 20ms;
  for (int left = 0; left < 10; ++left) {
    Process& process = start_process(sim.add_host({"postgresql://app@db/app?max_timeout=1h"}));
    std::stop_source stop;
    process.lease_source().start_acquire({.name = "a"}, {}, stop.get_token(), [](auto) {});
    advance(2s);
    for (auto at = 0ms; at < 1s; at += 10ms) {
      sim.after(at, [this] { rewrite([](auto&) {}); });
    }
    stop.request_stop();
    ASSERT_FALSE(advance_until(is_empty, 990ms)) << left;
    ASSERT_TRUE(advance_until(is_empty, 350ms)) << left;
  }
}

TEST_F(CasWaiters, TheClaimTimeOnASlowStoreAllowsForLostRaces) {
  request(2min);
  request(2min);
  sim.network.added_round_trip = 2s;
  for (int second = 0; second < 120; ++second) {
    advance(1s);
    const auto lock = parse_stored_lock(server.read("lock/a").text).value();
    // A successor may have only a quarter left. It needs five calls if it loses one race.
    ASSERT_TRUE(second < 20 || lock.queue.at(0).ticket.terms.claim / 4 > 5 * 2s) << second;
  }
}

// Forty calls exceed the timeout, but eight calls for each waiter do not. With a short timeout, a
// ticket could still expire during the pause after a lost race.
TEST_F(CasWaiters, AShortQueueKeepsItsOrderOnADistantStore) {
  sim.network.added_round_trip = 900ms;
  const auto stored = [this] { return parse_stored_lock(server.read("lock/a").text).value(); };
  request(30s);
  advance(1min);
  std::deque<ClientId> arrivals;
  while (arrivals.size() < 3) {
    request(30s);
    advance(1min);
    ASSERT_EQ(stored().queue.size(), arrivals.size() + 1);
    arrivals.push_back(stored().queue.back().ticket.claim.client);
  }
  for (const ClientId& next : arrivals) {
    const std::size_t served = granted->size();
    ASSERT_TRUE(granted->back()->release(30s));
    ASSERT_TRUE(advance_until([&] { return granted->size() > served; }, 30s));
    EXPECT_EQ(stored().durable.value->holders.at(0).client, next);
  }
}

TEST_F(CasWaiters, AWithdrawalThatKeepsLosingRacesDelaysTheExit) {
  request(10min);
  Process& process = start_process(sim.add_host({"postgresql://app@db/app?max_timeout=1h"}));
  std::stop_source stop;
  process.lease_source().start_acquire({.name = "a"}, {}, stop.get_token(), [](auto) {});
  advance(1s);
  sim.network.added_round_trip = 80ms;
  for (auto at = 0ms; at < 40s; at += 50ms) {
    sim.after(at, [this] { rewrite([](auto&) {}); });
  }
  stop.request_stop();
  const auto& pending = process.lease_source().engine->engine().pending_releases();
  ASSERT_TRUE(
      advance_until([&] { return pending.state() == PendingReleases::State::awaited; }, 1min));
  ASSERT_TRUE(advance_until([&] { return pending.state() != PendingReleases::State::awaited; }));
  EXPECT_FALSE(pending.has_waiters());
  EXPECT_TRUE(parse_stored_lock(server.read("lock/a").text).value().queue.empty());
}

// Each call of a script is a process of its own, so release-lock removes the ticket of another one.
class CasScript : public CasWaiters {
 protected:
  void SetUp() override {
    CasWaiters::SetUp();
    request(10min);
    options.name = "a";
    options.timeout = 5min;
    options.step = 1min;
    for (int calls = 0; calls < 2; ++calls) {
      EXPECT_TRUE(call<GetOutcome>([&](Engine& engine, OwnedLock& lock, auto done) {
        return start_get_lock(engine, lock, options, remarks, std::move(done));
      }));
    }
    EXPECT_EQ(queued(), 1U);
  }

  template <class T>
  Result<T> call(const auto& start) {
    OwnedLock lock{.name = "a",
                   .owner = {},
                   .who = "script",
                   .state = OwnerState(host.context().paths.state(), "a", "script")};
    Process& process = start_process(host);
    Result<T> result =
        DrivenEngine(process, host.context(), Process::call_options())
            .run<T>([&](Engine& engine, auto done) { return start(engine, lock, done); });
    process.exit();
    return result;
  }
  Result<void> release() {
    return call<void>([&](Engine& engine, OwnedLock& lock, auto done) {
      return start_release_lock(engine, lock, remarks, std::move(done));
    });
  }
  std::size_t queued() {
    return parse_stored_lock(server.read("lock/a").text).value().queue.size();
  }

  Host& host = sim.add_host({"postgresql://app@db/app?max_timeout=1h"});
  OneShotOptions options;
  Remarks remarks;
};

TEST_F(CasScript, ReleaseLockLeavesTheQueueOfASlowStore) {
  sim.network.added_round_trip = 1200ms;
  EXPECT_TRUE(release());
  EXPECT_EQ(queued(), 0U);
}

TEST_F(CasScript, ASecondReleaseLockLeavesTheQueueIfTheFirstHasFailed) {
  server.write_delay = 1h;
  EXPECT_FALSE(release());
  server.write_delay = {};
  EXPECT_TRUE(release());
  EXPECT_EQ(queued(), 0U);
}

// The parameters are the round trip in milliseconds, and how many waiters give up together.
class LeavingCasWaiters : public CasWaiters,
                          public testing::WithParamInterface<std::pair<int, std::size_t>> {};

TEST_P(LeavingCasWaiters, HaveRemovedTheirTicketsWhenTheyMayExit) {
  const auto stored = [this] { return parse_stored_lock(server.read("lock/a").text).value(); };
  for (int started = 0; started < 9; ++started) {
    request(2min);
  }
  std::stop_source stop;
  const auto exited = std::make_shared<std::size_t>(0);
  for (std::size_t started = 0; started < GetParam().second; ++started) {
    Process& process = start_process(sim.add_host({"postgresql://app@db/app?max_timeout=1h"}));
    const auto& pending = process.lease_source().engine->engine().pending_releases();
    const auto exit_if_done = [&process, &pending, exited] {
      if (process.alive() && pending.state() != PendingReleases::State::awaited) {
        EXPECT_FALSE(pending.has_waiters());
        ++*exited;
        process.exit();
      }
    };
    process.lease_source().start_acquire(
        {.name = "a"}, {}, stop.get_token(),
        [&process, exit_if_done](auto) { process.after_each_task.emplace_back(exit_if_done); });
    advance(200ms);
  }
  ASSERT_TRUE(advance_until([&] { return stored().queue.size() == 8 + GetParam().second; }));
  sim.network.added_round_trip = std::chrono::milliseconds(GetParam().first);
  advance(25s);
  stop.request_stop();
  ASSERT_TRUE(advance_until([&] { return *exited == GetParam().second; }, 2min));
  // The others may have lost their places too, because the store is slow.
  const StoredLock lock = stored();
  for (const QueuedTicket& queued : lock.queue) {
    EXPECT_EQ(queued.ticket.terms.lease, 2min);
  }
}

INSTANTIATE_TEST_SUITE_P(Each, LeavingCasWaiters,
                         testing::Values(std::pair(0, 1), std::pair(400, 1), std::pair(2000, 1),
                                         std::pair(300, 30)));

// The parameters are the round trip in milliseconds, and how many of them fit into the timeout.
class SlowCasWaiters : public CasWaiters,
                       public testing::WithParamInterface<std::tuple<int, int>> {};

TEST_P(SlowCasWaiters, LeaveTheHolderTimeToRenewAndToRelease) {
  const std::chrono::milliseconds round_trip(std::get<0>(GetParam()));
  const auto timeout = round_trip * std::get<1>(GetParam());
  for (int started = 0; started < 9; ++started) {
    request(timeout);
  }
  sim.network.added_round_trip = round_trip;
  for (std::size_t served = 0; served < 9; ++served) {
    ASSERT_TRUE(advance_until([&] { return granted->size() > served; }, 6 * timeout)) << served;
    Lease& lease = *(*granted)[served];
    for (int step = 0; step < 100; ++step) {
      ASSERT_GT(lease.remaining(), timeout / 10) << served;
      advance(timeout / 50);
    }
    ASSERT_TRUE(lease.release(2 * timeout)) << served;
  }
}

INSTANTIATE_TEST_SUITE_P(Each, SlowCasWaiters,
                         testing::Combine(testing::Values(100, 900), testing::Values(10, 20, 60)));

}  // namespace
}  // namespace dexlock::sim::cas_waiters_test
