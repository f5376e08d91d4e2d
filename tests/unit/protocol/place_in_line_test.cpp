#include "protocol/session/place_in_line.hpp"

#include <gtest/gtest.h>

namespace dexlock::place_in_line_test {
namespace {

using std::chrono::milliseconds;

constexpr Terms kTerms{milliseconds(8000), milliseconds(0), milliseconds(1000), 0};

Instant at(int ms) { return Instant{milliseconds(ms), milliseconds(ms)}; }

Ticket ticket(const std::string& client, std::uint32_t number, std::uint32_t refresh) {
  return Ticket{.number = number,
                .claim = {.client = {client}},
                .terms = kTerms,
                .refresh = refresh,
                .ttl = milliseconds(2000),
                .who = ""};
}

// A server that accepted in this round that `client` got the lock by refresh 5 of its ticket.
State handed_to(std::uint32_t round, const std::string& client) {
  State state;
  state.accepted.round = round;
  state.value = Record{.count = 1, .op = {"op"}};
  state.value.edit().holders.push_back(
      Holder{.token = {1}, .client = {client}, .op = {"grant"}, .terms = kTerms, .ticket = 5U});
  return state;
}

class PlaceInLineTest : public testing::Test {
 protected:
  void show(std::size_t server, State state, std::vector<Ticket> tickets = {}) {
    state.tickets = std::move(tickets);
    place_.saw(server, state, view_, at(0));
    view_.saw(server, state, at(0));
  }

  [[nodiscard]] std::string waiting(const Record& base, std::vector<Ticket> queue) const {
    std::string text;
    for (const Ticket& one : place_.departed(at(0)).waiting(base, std::move(queue))) {
      text += one.claim.client.text;
    }
    return text;
  }

  SessionSetup setup_{.servers = 3,
                      .group = "",
                      .claim = {.client = {"me"}},
                      .terms = kTerms,
                      .who = "",
                      .queues = true,
                      .step = milliseconds(1000)};
  LockView view_{3, Epoch{1}, ClientId{"me"}, 0};
  PlaceInLine place_{setup_};
};

TEST_F(PlaceInLineTest, AWaiterIsBehindAllThatItKnowsOfAndRenewsItsTicketInTime) {
  show(0, {}, {ticket("a", 4, 9)});
  const auto drawn = place_.keep_ticket(at(1000));
  ASSERT_TRUE(drawn);
  EXPECT_EQ(drawn->ticket.number, 5U);
  EXPECT_EQ(place_.rank(Record{}), 1U);
  EXPECT_FALSE(place_.keep_ticket(at(1249)));
  const auto renewed = place_.keep_ticket(at(1250));
  ASSERT_TRUE(renewed);
  EXPECT_EQ(renewed->ticket.number, 5U);
  EXPECT_GT(renewed->ticket.refresh, drawn->ticket.refresh);
  EXPECT_EQ(place_.sent(drawn->ticket.refresh), at(1000));
  EXPECT_EQ(place_.sent(renewed->ticket.refresh), at(1250));
}

TEST_F(PlaceInLineTest, OneThatComesBackSoonKeepsItsNumber) {
  EXPECT_TRUE(place_.refused(at(0)));
  const auto first = place_.come_back(at(1000));
  ASSERT_TRUE(first);
  EXPECT_FALSE(first->remove);
  EXPECT_TRUE(place_.refused(at(1000)));
  const auto second = place_.come_back(at(2000));
  ASSERT_TRUE(second);
  EXPECT_EQ(second->ticket.number, first->ticket.number);
  const auto late = place_.come_back(at(4001));
  ASSERT_TRUE(late);
  EXPECT_TRUE(late->remove);
  EXPECT_FALSE(place_.saved());
}

TEST_F(PlaceInLineTest, WhoeverGotTheLockHasUsedItsTicketUp) {
  const State handed = handed_to(2, "a");
  show(0, handed);
  const std::vector<Ticket> queue{ticket("a", 1, 5), ticket("b", 2, 5)};
  Record after = record_of(handed);
  after.holders.clear();
  EXPECT_EQ(waiting(after, queue), "b");
  EXPECT_EQ(waiting(after, {ticket("a", 1, 6)}), "a") << "it waits anew";
  EXPECT_EQ(waiting(Record{}, queue), "ab") << "that grant was never chosen";
}

TEST_F(PlaceInLineTest, AHolderThatDidNotInheritTheLockIsTakingItsTicketBack) {
  State granted = handed_to(2, "a");
  granted.value.edit().holders.front().ticket.reset();
  show(0, granted, {ticket("a", 1, 5)});
  Record after = record_of(granted);
  after.holders.clear();
  EXPECT_EQ(waiting(after, {ticket("a", 1, 5), ticket("b", 2, 5)}), "b");
}

TEST_F(PlaceInLineTest, AVoteOfAFastBallotUsesNoTicketUp) {
  State voted = handed_to(2, "a");
  voted.value.edit().holders.front().ticket.reset();
  voted.accepted.fast = 1;
  show(0, voted, {ticket("a", 1, 5)});
  EXPECT_EQ(waiting(Record{.count = 1}, {ticket("a", 1, 5)}), "a");
}

// A server that has refused a release shows the old record beside the next ticket of that client.
TEST_F(PlaceInLineTest, WhoHasLeftLastMayWaitAnew) {
  show(0, {}, {ticket("a", 1, 5)});
  State later = handed_to(3, "b");
  later.value.edit().count = 2;
  later.value.edit().holders.front().token = {2};
  later.value.edit().last = Departed{.token = {1}, .client = {"a"}};
  show(1, later, {ticket("a", 1, 5)});
  EXPECT_EQ(waiting(*later.value, {ticket("a", 1, 5), ticket("c", 2, 5)}), "ac");
}

TEST_F(PlaceInLineTest, AWaiterStandsInLineAlthoughAGrantOfItsOwnWasAcceptedSomewhere) {
  const auto drawn = place_.keep_ticket(at(1000));
  ASSERT_TRUE(drawn);
  State accepted = handed_to(2, "me");
  accepted.value.edit().holders.front().ticket.reset();
  show(0, accepted, {drawn->ticket});
  Record after = record_of(accepted);
  after.holders.clear();
  EXPECT_EQ(waiting(after, {drawn->ticket}), "me");
  const auto again = place_.stand_on(at(1001));
  ASSERT_TRUE(again);
  EXPECT_GT(again->ticket.refresh, drawn->ticket.refresh) << "others may have seen that, too";
}

TEST_F(PlaceInLineTest, ANewerValueWithoutTheGrantGivesTheTicketBack) {
  show(0, handed_to(2, "a"));
  show(1, handed_to(3, "b"));
  Record base = record_of(handed_to(3, "b"));
  base.holders.clear();
  EXPECT_EQ(waiting(base, {ticket("a", 1, 5), ticket("b", 2, 5)}), "a");
}

}  // namespace
}  // namespace dexlock::place_in_line_test
