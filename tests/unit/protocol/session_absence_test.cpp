// A server that was away still lists who waited then: nobody hands the lock to those, and nobody
// who waits is passed over for their sake.
#include <gtest/gtest.h>

#include "cluster.hpp"

namespace dexlock::session_absence_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Nanoseconds kTicketLife = seconds(10);  // of FakeCluster::terms()

// The parameter: every decision is made on a prepare.
struct Absence : testing::TestWithParam<bool> {
  FakeCluster cluster{3};

  std::size_t ask(const std::string& name,
                  const FakeCluster::Filter& carried = FakeCluster::any()) {
    const std::size_t client = cluster.add(name);
    cluster.client(client).setup.queues = true;
    cluster.client(client).setup.sticky_promises = !GetParam();
    cluster.start(client);
    cluster.acquire(client);
    cluster.run_for(Nanoseconds(0), carried);
    return client;
  }
  // Two wait, and give up while server 0 is away. Returns the holder.
  std::size_t leave_tickets_on_one_server() {
    const std::size_t holder = ask("holder");
    const std::vector<std::size_t> gone{ask("gone1"), ask("gone2")};
    cluster.server(0).up = false;
    for (const std::size_t client : gone) {
      cluster.release(client);
      cluster.run_for(Nanoseconds(0));
    }
    cluster.server(0).up = true;
    EXPECT_EQ(tickets(0), 2U);
    return holder;
  }
  void renew_and_release(std::size_t client, const FakeCluster::Filter& carried) {
    cluster.renew(client);
    cluster.run_for(Nanoseconds(0), carried);
    cluster.release(client);
  }
  std::size_t tickets(std::size_t server) { return cluster.server(server).soft.tickets.size(); }
  // By what server 1 has accepted.
  std::string holder() {
    const Record& record = *cluster.server(1).durable.value;
    return record.is_free() ? "nobody" : record.holders.front().client.text;
  }
  // What is for server 2, or from it, stays under way.
  void deliver_to_two() { cluster.deliver_all(FakeCluster::to({0, 1})); }
};

TEST_P(Absence, AReleasePassesWhoHasGone) {
  const auto first = leave_tickets_on_one_server();
  ask("next");
  renew_and_release(first, FakeCluster::any());
  cluster.run_for(Nanoseconds(0));
  EXPECT_EQ(holder(), "next");
}

TEST_P(Absence, AReleaseHearsTheThirdServerBeforeItBelievesOneOfTwo) {
  const auto first = leave_tickets_on_one_server();
  ask("next");
  renew_and_release(first, FakeCluster::to({0, 1}));
  deliver_to_two();
  EXPECT_EQ(holder(), "holder");
  cluster.run_for(Nanoseconds(0));
  EXPECT_EQ(holder(), "next");
}

TEST_P(Absence, AThirdServerThatAnswersLateIsHeardToo) {
  const auto first = leave_tickets_on_one_server();
  ask("next");
  renew_and_release(first, FakeCluster::to({0, 1}));
  cluster.run_for(milliseconds(100), FakeCluster::to({0, 1}));
  EXPECT_EQ(holder(), "holder");
  cluster.run_for(milliseconds(100));
  EXPECT_EQ(holder(), "next");
}

// Server 0 has missed its release, and so shows its next ticket beside its grant.
TEST_P(Absence, WhoHasLeftLastAndWaitsAnewKeepsItsTurn) {
  const auto first = ask("first");
  const auto second = ask("second");
  renew_and_release(first, FakeCluster::any());
  cluster.run_for(Nanoseconds(0), FakeCluster::to({1, 2}));
  cluster.tell(second, 1);
  cluster.tell(second, 2);
  cluster.run_for(Nanoseconds(0), FakeCluster::to({1, 2}));
  ASSERT_TRUE(cluster.holds(second));
  cluster.acquire(first);
  cluster.run_for(Nanoseconds(0), [](const FakeCluster::Message& m) {
    return m.server != 1 || !std::holds_alternative<Post>(m.request);
  });
  ask("junior");
  renew_and_release(second, FakeCluster::to({1, 2}));
  cluster.run_for(Nanoseconds(0));
  EXPECT_EQ(holder(), "first");
}

TEST_P(Absence, AFreeLockIsTakenAtOnce) {
  cluster.release(leave_tickets_on_one_server());
  cluster.run_for(Nanoseconds(0), FakeCluster::to({1, 2}));
  cluster.server(0).durable = cluster.server(1).durable;
  EXPECT_TRUE(cluster.holds(ask("next")));
}

TEST_P(Absence, WhoHasGoneIsBeforeNobody) {
  leave_tickets_on_one_server();
  EXPECT_EQ(cluster.session(ask("next")).rank(), 0U);
}

TEST_P(Absence, WhoWaitsSweepsTheTicketsAway) {
  leave_tickets_on_one_server();
  ask("next");
  cluster.run_for(kTicketLife + seconds(2));
  EXPECT_EQ(tickets(0), 1U);
}

// They would keep that server from voting on fast ballots for ever.
TEST_P(Absence, SoDoesWhoNeverHasToWait) {
  const auto first = leave_tickets_on_one_server();
  renew_and_release(first, FakeCluster::any());
  cluster.run_for(kTicketLife + seconds(2));
  cluster.acquire(first);
  cluster.run_for(Nanoseconds(0));
  EXPECT_TRUE(cluster.holds(first));
  EXPECT_EQ(tickets(0), 0U);
}

TEST_P(Absence, ATicketOnTwoServersKeepsItsTurnWhicheverAnswerFirst) {
  const auto first = ask("holder");
  ask("senior", FakeCluster::to({0, 2}));
  ask("junior");
  renew_and_release(first, FakeCluster::to({0, 1}));
  cluster.run_for(Nanoseconds(0));
  EXPECT_EQ(holder(), "senior");
}

TEST_P(Absence, ATicketOnTwoServersKeepsItsTurnIfOneOfThemHangs) {
  const auto first = ask("holder");
  ask("senior", FakeCluster::to({0, 2}));
  ask("junior");
  cluster.server(2).up = false;
  renew_and_release(first, FakeCluster::any());
  cluster.run_for(milliseconds(400));
  EXPECT_EQ(holder(), "senior");
}

TEST_P(Absence, AServerThatIsKnownToBeDownIsNotWaitedFor) {
  const auto first = ask("holder");
  ask("senior", FakeCluster::to({0, 2}));
  cluster.server(2).up = false;
  cluster.server(2).refuses = true;
  renew_and_release(first, FakeCluster::any());
  cluster.run_for(Nanoseconds(0));
  EXPECT_EQ(holder(), "senior");
}

// Else a server that hangs would cost a long wait each time that a ticket is on its way.
TEST_P(Absence, ATicketThatWasOnItsWayIsFoundByAskingAgain) {
  const auto first = ask("holder");
  cluster.server(2).up = false;
  ask("next", [](const FakeCluster::Message& m) {
    return m.server == 0 || !std::holds_alternative<Post>(m.request);
  });
  renew_and_release(first, FakeCluster::any());
  deliver_to_two();
  cluster.server(1).soft.tickets = cluster.server(0).soft.tickets;
  cluster.run_for(milliseconds(20));
  EXPECT_EQ(holder(), "next");
}

TEST_P(Absence, WhoGivesUpInDoubtComesToRest) {
  cluster.release(leave_tickets_on_one_server());
  cluster.run_for(Nanoseconds(0));
  const auto next = ask("next", FakeCluster::to({0, 1}));
  ASSERT_FALSE(cluster.holds(next));
  ASSERT_EQ(holder(), "nobody");
  cluster.release(next);
  cluster.run_for(seconds(1));
  EXPECT_EQ(cluster.count<Released>(next), 1U);
  EXPECT_FALSE(cluster.session(next).wake_at());
}

TEST_P(Absence, ADoubtAboutAJuniorDelaysNothing) {
  const auto first = ask("holder");
  ask("senior");
  ask("junior", FakeCluster::to({0, 2}));
  renew_and_release(first, FakeCluster::to({0, 1}));
  deliver_to_two();
  EXPECT_EQ(holder(), "senior");
}

// In a crowd a ticket may find room on one server only. Passed over, it would keep that room.
TEST_P(Absence, AServerWithoutRoomIsNoWitnessAgainstATicket) {
  const auto first = ask("holder");
  ask("senior");
  for (const std::size_t server : {1U, 2U}) {
    std::vector<Ticket>& crowd = cluster.server(server).soft.tickets;
    crowd.resize(kTicketsPerReplyMax, crowd.front());
    for (std::size_t at = 0; at < crowd.size(); ++at) {
      crowd[at].claim.client = ClientId{"junior" + std::to_string(at)};
      ++crowd[at].number;
    }
  }
  renew_and_release(first, FakeCluster::any());
  cluster.run_for(Nanoseconds(0));
  EXPECT_EQ(holder(), "senior");
}

// Each of two rivals has one of the two servers that answer on its side.
TEST(Rivals, DoNotWaitForAServerThatHangs) {
  FakeCluster cluster{3};
  cluster.server(2).up = false;
  const auto a = cluster.add("a");
  const auto b = cluster.add("b");
  cluster.acquire(a);
  cluster.deliver_all([](const FakeCluster::Message& m) {
    return m.server == 0 || !std::holds_alternative<Accept>(m.request);
  });
  cluster.acquire(b);
  cluster.deliver_all(FakeCluster::of(b));
  cluster.run_for(milliseconds(200));
  EXPECT_NE(cluster.holds(a), cluster.holds(b));
}

INSTANTIATE_TEST_SUITE_P(Release, Absence, testing::Bool(),
                         [](const auto& one) { return one.param ? "Strict" : "ByKeptPromise"; });

}  // namespace
}  // namespace dexlock::session_absence_test
