#include "server/wait_queues.hpp"

#include <gtest/gtest.h>

#include "protocol/wire/reply_line.hpp"
#include "server/watches.hpp"

namespace dexlock::wait_queues_test {
namespace {

using namespace std::chrono_literals;

Ticket ticket(std::uint32_t number, std::uint32_t refresh = 1) {
  return {.number = number,
          .claim = {.client = {"c" + std::to_string(number)}},
          .terms = {.lease = 30s, .claim = 3s},
          .refresh = refresh,
          .ttl = 6s};
}

struct WaitQueuesTest : testing::Test {
  WaitQueues::Instead send(std::uint64_t connection, Request request, const char* name = "a") {
    queues.heard(connection, now);
    return queues.apply(connection, {.key = name, .request = std::move(request)}, now);
  }
  void join(std::uint64_t connection, std::uint32_t first, std::uint32_t last) {
    for (std::uint32_t number = first; number <= last; ++number) {
      EXPECT_TRUE(std::holds_alternative<Request>(
          send(connection, Post{.ticket = ticket(number), .connected = true})));
    }
  }
  State shown(std::vector<Ticket> stored = {}, const Request& request = Read{}) {
    State state{.boot = {"b"}, .tickets = std::move(stored)};
    queues.show("a", state, &request);
    return state;
  }

  WaitQueues queues{{.tickets = 300, .tickets_of_one = 200}};
  Nanoseconds now{};
};

TEST_F(WaitQueuesTest, ABriefAnswerHasTheHeadAndASummaryOfBothKindsOfTickets) {
  join(1, 101, 200);
  static_cast<void>(send(1, Post{.ticket = ticket(1), .connected = true}, "b"));
  const State state = shown({ticket(300), ticket(5)}, Post{.ticket = ticket(151)});
  ASSERT_EQ(state.tickets.size(), kQueueHead);
  EXPECT_EQ(state.tickets.front().number, 5U);
  EXPECT_EQ(state.tickets.back().number, 107U);
  EXPECT_EQ(state.queue, (QueueSummary{.length = 102, .last_number = 300, .position = 51}));

  State sent = state;
  sent.promised = sent.fence = sent.accepted = zero_ballot(Epoch{1});
  const auto parsed = parse_reply_line(reply_line({1, Answer{Verdict::state, sent}}));
  EXPECT_EQ(std::get<Answer>(parsed.value().reply).state.queue, state.queue);
}

TEST_F(WaitQueuesTest, ALongReadListsSleepersThatDoNotExpire) {
  join(1, 1, 100);
  const State state = shown({}, Read{.long_queue = true});
  ASSERT_EQ(state.tickets.size(), kTicketsPerReplyMax);
  EXPECT_EQ(state.queue, (QueueSummary{.length = 100, .last_number = 100}));
  EXPECT_EQ(state.tickets[kQueueHead - 1].ttl, 6s);
  EXPECT_EQ(state.tickets[kQueueHead].ttl, kTicketOfSleeper);
}

TEST_F(WaitQueuesTest, AHeadOfTimedTicketsIsListedInFullSoThatTheyExpireTogether) {
  std::vector<Ticket> timed;
  for (std::uint32_t number = 1; number <= 60; ++number) {
    timed.push_back(ticket(number));
  }
  join(1, 61, 61);
  EXPECT_EQ(shown(timed).tickets.size(), 61U);
}

TEST_F(WaitQueuesTest, ATicketFollowsItsWaiterToANewConnection) {
  join(1, 1, 2);
  join(2, 2, 2);
  queues.disconnect(1);
  ASSERT_EQ(shown().tickets.size(), 1U);
  EXPECT_EQ(shown().tickets[0].number, 2U);
}

TEST_F(WaitQueuesTest, ARefreshedTicketSurvivesTheRemovalOfItsEarlierVersion) {
  static_cast<void>(send(1, Post{.ticket = ticket(1, 8), .connected = true}));
  static_cast<void>(send(2, Post{.ticket = ticket(1, 7), .remove = true}));
  EXPECT_EQ(queues.size(), 1U);
}

TEST_F(WaitQueuesTest, TheTicketsOfAPausedProcessReturnWithItsNextRequest) {
  join(1, 1, 50);
  join(2, 51, 51);
  static_cast<void>(send(2, Post{.ticket = ticket(1), .remove = true}));
  EXPECT_EQ(queues.size(), 50U);
  now += 6s;
  static_cast<void>(send(2, Post{.ticket = ticket(2), .remove = true}));
  EXPECT_EQ(queues.size(), 1U);
  queues.heard(1, now);
  EXPECT_EQ(shown().tickets.front().number, 3U);
  static_cast<void>(send(2, Read{}));
  now += 7s;
  static_cast<void>(send(2, Read{}));
  EXPECT_EQ(shown().tickets.front().number, 51U);
}

TEST_F(WaitQueuesTest, AFastBallotLearnsThatOthersWait) {
  join(1, 1, 1);
  const auto others_wait = [this](std::uint32_t asker) {
    return std::get<Fast>(std::get<Request>(send(2, Fast{.asker = ticket(asker)}))).others_wait;
  };
  EXPECT_FALSE(others_wait(1));
  EXPECT_TRUE(others_wait(2));
}

TEST_F(WaitQueuesTest, RefusesWaitersBeyondItsLimits) {
  const auto is_refused = [this](std::uint64_t connection, std::uint32_t number) {
    return std::holds_alternative<Fault>(
        send(connection, Post{.ticket = ticket(number), .connected = true}));
  };
  join(1, 1, 200);
  EXPECT_TRUE(is_refused(1, 201));
  EXPECT_FALSE(is_refused(1, 200));
  join(2, 201, 300);
  EXPECT_TRUE(is_refused(3, 301));
  queues.disconnect(2);
  EXPECT_FALSE(is_refused(3, 301));
}

TEST_F(WaitQueuesTest, AWaiterIsNotifiedOnlyWhenItReachesTheHead) {
  Watches watches(100, 100);
  join(1, 1, 20);
  for (std::uint32_t number = 9; number <= 20; ++number) {
    ASSERT_TRUE(watches.add({1, number}, {.key = "a", .client = ticket(number).claim.client}));
  }
  const State free{.accepted = {.epoch = 1, .round = 5}};
  EXPECT_TRUE(watches.concerned("a", free, queues).empty());
  static_cast<void>(send(1, Post{.ticket = ticket(3), .remove = true}));
  EXPECT_EQ(watches.concerned("a", free, queues), (std::vector<Watches::Id>{{1, 9}}));
  EXPECT_TRUE(watches.concerned("a", free, queues).empty());
}

}  // namespace
}  // namespace dexlock::wait_queues_test
