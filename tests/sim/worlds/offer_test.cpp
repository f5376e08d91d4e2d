// Directed schedules for "An unclaimed handover is an offer" in docs/internals/protocol.md.
#include <gtest/gtest.h>

#include <chrono>
#include <string>

#include "protocol/record/annotations.hpp"
#include "unit/cluster.hpp"

namespace dexlock::offer_test {
namespace {

using std::chrono::seconds;
using Message = FakeCluster::Message;

constexpr seconds kLease{10};
constexpr seconds kClaim = kLease / 2;
constexpr seconds kStop{20};

struct Offer : ::testing::Test {
  Offer() {
    cluster.acquire(holder);
    cluster.run_for({});
  }

  std::size_t add(const std::string& name) {
    const std::size_t client = cluster.add(name, kLease);
    SessionSetup& setup = cluster.client(client).setup;
    setup.queues = true;
    setup.terms.stop = kStop;
    setup.step = seconds(1);
    cluster.start(client);
    return client;
  }

  // The waiter has not learned of the handover when this returns.
  void hand_over(Patience patience = Patience::wait) {
    for (int calls = patience == Patience::once ? 2 : 1; calls > 0; --calls) {
      cluster.start(waiter);
      cluster.acquire(waiter, patience);
      cluster.run_for({});
    }
    cluster.renew(holder);  // The replies show the waiter's ticket.
    cluster.run_for({});
    cluster.release(holder);
    cluster.run_for({});
    ASSERT_NE(record().find(ClientId{"waiter"}), nullptr);
  }

  void claim() {
    cluster.run_for(seconds(1));
    ASSERT_GT(cluster.count<Renewed>(waiter), 0U);
    ASSERT_TRUE(record().holders.at(0).ticket);
  }

  void expect_takeover_after(seconds wait) {
    cluster.kill(waiter);
    cluster.acquire(next);
    cluster.run_for(wait);
    EXPECT_FALSE(cluster.holds(next));
    cluster.run_for(seconds(2));
    EXPECT_TRUE(cluster.holds(next));
  }

  void release_dead_waiter() {
    cluster.kill(waiter);
    cluster.amend(next, ReleaseDead{ClientId{"waiter"}, FencingToken{2}});
    cluster.run_for(seconds(1));
    EXPECT_TRUE(record().is_free());
  }

  void expect_previous(const std::string& client, EndKind how) const {
    const Departed previous = latest_departure(record()).value_or(Departed{});
    EXPECT_EQ(previous.client, ClientId{client});
    EXPECT_EQ(previous.how, how);
  }

  [[nodiscard]] const Record& record() const { return cluster.chosen.rbegin()->second; }

  FakeCluster cluster{3};
  std::size_t holder = add("holder");
  std::size_t waiter = add("waiter");
  std::size_t next = add("next");
};

TEST_F(Offer, AKilledWaiterIsNoCrashAndHasNothingToStop) {
  hand_over();
  expect_takeover_after(kClaim);
  expect_previous("holder", EndKind::released);
}

TEST_F(Offer, ACanceledLoopIsNoCrash) {
  hand_over(Patience::once);
  expect_takeover_after(kClaim);
  expect_previous("holder", EndKind::released);
}

TEST_F(Offer, AClaimedHandoverKeepsTheWaitAndTheFence) {
  hand_over();
  claim();
  expect_takeover_after(kLease + kStop);
  expect_previous("waiter", EndKind::expired);
}

TEST_F(Offer, ServersThatLostTheClaimKeepTheWaitAndTheFence) {
  hand_over();
  claim();
  for (const std::size_t server : {0U, 1U, 2U}) {
    cluster.reboot(server);
  }
  expect_takeover_after(kLease + kStop);
  expect_previous("waiter", EndKind::expired);
}

TEST_F(Offer, ALoopsOwnGrantKeepsTheWaitAndTheFenceWithoutAnyHeartbeat) {
  hand_over(Patience::once);
  cluster.view(next);
  cluster.run_for({});
  cluster.client(waiter).renews = false;
  cluster.start(waiter);
  cluster.acquire(waiter, Patience::once);
  cluster.run_for(seconds(1));
  ASSERT_TRUE(cluster.holds(waiter));
  expect_previous("holder", EndKind::released);
  expect_takeover_after(kLease + kStop);
  expect_previous("waiter", EndKind::expired);
}

TEST_F(Offer, ALoopThatGivesUpIsNotThePreviousHolder) {
  hand_over(Patience::once);
  cluster.start(waiter);
  cluster.release(waiter);
  cluster.run_for(seconds(1));
  EXPECT_TRUE(record().is_free());
  expect_previous("holder", EndKind::released);
}

TEST_F(Offer, AnEarlierHolderStillHasToBeFenced) {
  cluster.acquire(waiter);
  cluster.run_for({});
  cluster.kill(waiter);
  cluster.amend(next, BreakHolder{FencingToken{1}});
  cluster.run_for(seconds(1));
  ASSERT_NE(record().find(ClientId{"waiter"}), nullptr);
  expect_takeover_after(kClaim - seconds(1));
  expect_previous("holder", EndKind::broken);
}

TEST_F(Offer, AWaiterThatIsKnownToHaveExitedIsNoCrash) {
  hand_over();
  release_dead_waiter();
  expect_previous("holder", EndKind::released);
}

TEST_F(Offer, ASuccessorThatExitedAfterItsClaimIsACrash) {
  hand_over();
  claim();
  release_dead_waiter();
  expect_previous("waiter", EndKind::expired);
}

TEST_F(Offer, ManyLaterGrantsMayHaveDisplacedTheClaim) {
  hand_over();
  for (const std::size_t server : {0U, 1U, 2U}) {
    cluster.server(server).durable.value.edit().count += kPastBeatsMax;
  }
  expect_takeover_after(kLease + kStop);
  expect_previous("waiter", EndKind::expired);
}

// Another client could complete the delayed replacement and evict it, because heartbeats for the
// handover do not count for the new token.
TEST_F(Offer, AWaiterNeverUsesAHandoverThatItHasProposedToReplace) {
  const Durable before = cluster.server(1).durable;
  hand_over();
  cluster.server(1).durable = before;  // This server has missed the handover.
  cluster.server(2).up = false;
  cluster.server(2).refuses = true;
  const auto is_accept = FakeCluster::asking<Accept>();
  for (int step = 0; step < 20 && cluster.wire.empty(); ++step) {
    cluster.pass(std::chrono::milliseconds(100));
    cluster.wake(waiter);
    cluster.deliver_all([&](const Message& one) { return !is_accept(one); });
  }
  ASSERT_EQ(cluster.wire.size(), 3U);
  const Message delayed = cluster.wire.back();
  for (Message& one : cluster.wire) {
    one.reply = Fault{};
  }
  cluster.deliver_all(FakeCluster::any());

  cluster.server(2).up = true;
  cluster.tell(waiter, 2);  // A majority has now shown the handover.
  EXPECT_FALSE(cluster.holds(waiter));
  cluster.wire.push_back(delayed);
  cluster.run_for(seconds(2));
  ASSERT_TRUE(cluster.holds(waiter));
  EXPECT_EQ(cluster.session(waiter).token(), FencingToken{3});
}

}  // namespace
}  // namespace dexlock::offer_test
