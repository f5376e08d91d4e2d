// Queues of more than 64 waiters in a store without a long-lived server.
#include "store/overflow_queue.hpp"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "embedded_store_fixture.hpp"
#include "store/overflow_access.hpp"

namespace dexlock::overflow_queue_test {
namespace {

using namespace embedded_store_fixture;

constexpr std::chrono::milliseconds kNow = 100h;

Ticket waiter(std::uint32_t number, std::uint32_t refresh = 1) {
  return Ticket{.number = number,
                .claim = {.client = {"c" + std::to_string(number)}},
                .terms = {30s, {}, {}, 1},
                .refresh = refresh,
                .ttl = 1h,
                .who = "ann@web1 pid 7: make"};
}

std::string posted(const std::string& text, const Post& post,
                   std::chrono::milliseconds now = kNow) {
  return OverflowQueue(text, now).after(post);
}

State table_of(std::uint32_t first, std::uint32_t last) {
  State state;
  for (std::uint32_t number = last; number >= first; --number) {
    state.tickets.push_back(waiter(number));
  }
  return state;
}

TEST(OverflowQueueTest, CountsBothPartsAndEachClientOnce) {
  std::string text;
  for (const std::uint32_t number : {70U, 64U, 66U, 65U}) {
    text = posted(text, {waiter(number)});
  }
  State state = table_of(1, 64);
  const Ticket mine = waiter(66);
  OverflowQueue(text, kNow).show(state, &mine);
  EXPECT_EQ(state.queue, (QueueSummary{67, 70, 65}));
  ASSERT_EQ(state.tickets.size(), kTicketsPerReplyMax);
  EXPECT_EQ(state.tickets.back().number, 64U);
}

TEST(OverflowQueueTest, ListsWaitersInOrderBeforeTheyEnterTheTable) {
  const std::string text = posted(posted("", {waiter(5)}), {waiter(1)});
  State state = table_of(2, 3);
  OverflowQueue(text, kNow).show(state);
  ASSERT_EQ(state.tickets.size(), 4U);
  EXPECT_EQ(ticket_text(state.tickets.front()), ticket_text(waiter(1)));
  EXPECT_EQ(state.tickets.back().number, 5U);
  EXPECT_FALSE(state.queue);
}

TEST(OverflowQueueTest, KeepsRoomInTheTableForEarlierWaiters) {
  const std::string text = posted(posted("", {waiter(65)}), {waiter(66)});
  const OverflowQueue queue(text, kNow);
  EXPECT_TRUE(queue.belongs_in(table_of(2, 64).tickets, waiter(65)));
  EXPECT_FALSE(queue.belongs_in(table_of(2, 64).tickets, waiter(66)));
  EXPECT_TRUE(queue.belongs_in(table_of(67, 130).tickets, waiter(130))) << "it is there already";
}

TEST(OverflowQueueTest, DropsAWaiterThatStopsPosting) {
  const std::string text = posted("", {waiter(1)});
  EXPECT_FALSE(OverflowQueue(text, kNow + 59min).empty());
  EXPECT_TRUE(OverflowQueue(text, kNow + 1h).empty());
  EXPECT_TRUE(OverflowQueue(text, kNow - 1h).empty()) << "the clock was set back";
  const std::string renewed = posted(text, {waiter(1, 2)}, kNow + 59min);
  EXPECT_FALSE(OverflowQueue(renewed, kNow + 1h).empty());
}

TEST(OverflowQueueTest, IgnoresAPostThatHasBeenOvertaken) {
  const std::string text = posted("", {waiter(1, 5)});
  EXPECT_EQ(posted(text, {waiter(1, 4)}, kNow + 1s), text);
  EXPECT_EQ(posted(text, {waiter(1, 4), true}), text);
  EXPECT_EQ(posted(text, {waiter(1, 5), true}), "");
}

TEST(OverflowQueueTest, SkipsWhatItCannotRead) {
  const std::string text =
      "x\n\n1 2\n" + std::to_string(kNow.count()) + " 9 3:c3:broken\n" + posted("", {waiter(4)});
  State state;
  OverflowQueue(text, kNow).show(state);
  ASSERT_EQ(state.tickets.size(), 1U);
  EXPECT_EQ(state.tickets.front().number, 4U);
}

class OverflowAccessTest : public EmbeddedStoreTest {
 protected:
  void SetUp() override {
    EmbeddedStoreTest::SetUp();
    if (IsSkipped()) {
      return;
    }
    auto store = EmbeddedStore::open({.path = path(), .lock_wait = kPatience});
    ASSERT_TRUE(store) << error_text(store);
    acceptor_.emplace(*store, true);
    const Group group{"g1", Epoch{1}, {(*store)->incarnation()}};
    ASSERT_TRUE(acceptor_->change_group({.kind = GroupStep::Kind::propose, .group = group}));
    ASSERT_TRUE(acceptor_->change_group({.kind = GroupStep::Kind::activate, .group = group}));
    where_ = Where{group.id, (*store)->incarnation(), Epoch{1}};
  }

  Reply serve(const Request& request) {
    return serve_with_overflow(*acceptor_, where_, "job", request);
  }
  State ask(const Request& request) { return std::get<Answer>(serve(request)).state; }
  // Returns what older versions see.
  std::size_t tickets_in_table() {
    return std::get<Answer>(acceptor_->serve(where_, "job", Read{})).state.tickets.size();
  }

  std::optional<EmbeddedAcceptor> acceptor_;
  Where where_;
};

TEST_F(OverflowAccessTest, KeepsTheOrderWhileTheTableDrains) {
  constexpr std::uint32_t kWaiters = 70;
  for (std::uint32_t number = 1; number <= kWaiters; ++number) {
    EXPECT_EQ(ask(Post{waiter(number)}).queue,
              number > 64 ? std::optional(QueueSummary{number, number, number - 1}) : std::nullopt);
  }
  EXPECT_EQ(tickets_in_table(), 64U);
  for (std::uint32_t number = 1; number < kWaiters; ++number) {
    ask(Post{waiter(number), true});
    EXPECT_EQ(ask(Read{}).tickets.at(0).number, number + 1);
  }
  EXPECT_EQ(tickets_in_table(), 0U);
  EXPECT_EQ(ask(Post{waiter(kWaiters, 2)}).tickets.at(0).refresh, 2U);
  EXPECT_EQ(tickets_in_table(), 1U);
  EXPECT_TRUE(ask(Post{waiter(kWaiters, 2), true}).tickets.empty());
  EXPECT_EQ(acceptor_->store().aside("job#queue").value(), "");
  EXPECT_EQ(acceptor_->names(where_).value(), std::vector<std::string>{"job"});
}

TEST_F(OverflowAccessTest, RefusesOnlyNewWaitersWhenItIsFull) {
  const auto large = [](std::uint32_t number, std::uint32_t refresh) {
    Ticket ticket = waiter(number, refresh);
    ticket.who.assign(kWhoBytesMax, 'w');
    return Post{ticket};
  };
  std::uint32_t number = 1;
  while (number < 5000 && std::holds_alternative<Answer>(serve(large(number, 1)))) {
    ++number;
  }
  const Fault fault = std::get<Fault>(serve(large(number, 1)));
  EXPECT_TRUE(fault.text.contains("size limit")) << fault.text;
  EXPECT_EQ(ask(large(number - 1, 2)).queue, (QueueSummary{number - 1, number - 1, number - 2}));
}

}  // namespace
}  // namespace dexlock::overflow_queue_test
